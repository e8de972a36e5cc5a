package disk

import (
	"io/fs"
	"os"
)

// SameVersion reports whether two descriptions are of one file with the same size, mode and
// modification time.
func SameVersion(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.Mode() == b.Mode() && a.ModTime().Equal(b.ModTime())
}
