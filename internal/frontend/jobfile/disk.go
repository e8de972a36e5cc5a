package jobfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Disk tells which files there are.
type Disk interface {
	// Glob are the paths that match a pattern of filepath.Match, in order.
	Glob(pattern string) ([]string, error)
	// Size is how many bytes a file, or all files under a folder, have; of a large
	// folder fewer may be counted. It fails where there is nothing.
	Size(path string) (int64, error)
}

// osDisk is that of this machine.
type osDisk struct{}

func (osDisk) Glob(pattern string) ([]string, error) { return filepath.Glob(pattern) }

// maxCounted bounds the files that are counted: a sort goes by the size, and is
// right whatever it is.
const maxCounted = 100_000

func (osDisk) Size(path string) (int64, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	if !info.IsDir() {
		return info.Size(), nil
	}
	size, n := int64(0), 0
	err = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if n++; n > maxCounted {
			return filepath.SkipAll
		}
		if err != nil || d.IsDir() {
			return nil // whoever adds it will say
		}
		if info, err := d.Info(); err == nil {
			size += info.Size()
		}
		return nil
	})
	return size, err
}

// isPattern reports whether a path is one of many.
func isPattern(path string) bool { return strings.ContainsAny(path, "*?[") }

// path is a path of the file, which counts from the file's folder.
func (r *reader) path(text string) string {
	if filepath.IsAbs(text) {
		return text
	}
	return filepath.Join(r.dir, text)
}
