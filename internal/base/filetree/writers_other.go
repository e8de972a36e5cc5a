//go:build !linux

package filetree

import "os"

// OpenForWriting reports whether any process has f open for writing. Only Linux can tell.
func OpenForWriting(*os.File) (writing, known bool) { return false, false }
