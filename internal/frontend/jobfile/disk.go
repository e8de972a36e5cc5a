package jobfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/internal/base/localfile"
	"github.com/meshnode/meshnode/internal/base/location"
)

// Disk provides information about local files.
type Disk interface {
	// Glob returns the sorted paths that match a filepath.Match pattern.
	Glob(pattern string) ([]string, error)
	// Size returns the size of a file, or of all files under a directory. It may undercount a large
	// directory. It returns an error if the path does not exist.
	Size(path string) (int64, error)
}

// osDisk is the local file system.
type osDisk struct{}

func (osDisk) Glob(pattern string) ([]string, error) { return filepath.Glob(pattern) }

// maxCounted bounds the files that Size visits. The size only tunes partitions, so it may be too low.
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
			return nil // the error is reported when the input is stored
		}
		if info, err := d.Info(); err == nil {
			size += info.Size()
		}
		return nil
	})
	return size, err
}

// isPattern reports whether a path contains wildcards.
func isPattern(path string) bool { return strings.ContainsAny(path, "*?[") }

// takesURL reports whether a name is a URL that the caller fetches.
func (r *reader) takesURL(name string) bool { return r.sizeOfURL != nil && location.IsRemote(name) }

// path resolves a path relative to the job file's directory.
func (r *reader) path(text string) string {
	if filepath.IsAbs(text) {
		return localfile.Clean(text)
	}
	return localfile.Join(r.dir, text)
}
