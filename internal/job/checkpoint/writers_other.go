//go:build !linux

package checkpoint

import "os"

// openForWriting reports whether any process has f open for writing. Only Linux can tell.
func openForWriting(*os.File) (writing, known bool) { return false, false }
