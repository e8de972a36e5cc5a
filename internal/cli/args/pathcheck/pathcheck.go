// Package pathcheck validates the paths on a command line before any work starts, and turns path
// errors into messages with hints.
//
// The functions are safe for concurrent use.
package pathcheck

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/location"
	"github.com/meshnode/meshnode/internal/base/shellword"
)

// Exists returns a clear error for a missing path, without a round trip to the node.
func Exists(path string) error { return location.CheckExists(path) }

// IsFile returns an error unless path exists and is not a directory.
func IsFile(path string) error { return location.CheckFile(path) }

// IsNew returns an error if path exists or its directory does not.
func IsNew(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return cause.WithHint(fmt.Errorf("%s already exists", path), "use a new path, or move the existing one away; nothing was overwritten")
	}
	return ParentExists(path)
}

// ParentExists returns an error unless the parent directory of path exists.
func ParentExists(path string) error {
	dir := filepath.Dir(path)
	info, err := os.Stat(dir)
	if err != nil || !info.IsDir() {
		return cause.WithHint(fmt.Errorf("%s: directory %s does not exist", path, dir), "create it first: mkdir -p "+shellword.Path(dir))
	}
	return nil
}

// Simplify rewrites a path error as "PATH: problem", without the operation.
func Simplify(err error) error {
	var at *fs.PathError
	if err == nil || !errors.As(err, &at) {
		return err
	}
	var why string
	switch {
	case errors.Is(err, fs.ErrNotExist):
		why = "no such file or folder"
	case errors.Is(err, fs.ErrExist):
		why = "already exists"
	case errors.Is(err, api.ErrIsFolder):
		why = "is a folder"
	case errors.Is(err, api.ErrNotFolder):
		why = "not a folder"
	default:
		// The local API reduces at.Err to a sentinel, so only err's text has the full reason.
		var found bool
		if _, why, found = strings.Cut(err.Error(), at.Op+" "+at.Path+": "); !found {
			return err
		}
	}
	return cause.Reword(err, at.Path+": "+why)
}

// HintMissingParent adds a hint to err if the parent directory of dst is missing.
func HintMissingParent(err error, dst string) error {
	directory := path.Dir(path.Clean("/" + strings.TrimPrefix(dst, api.TreePrefix)))
	var at *fs.PathError
	if !errors.Is(err, fs.ErrNotExist) || !errors.As(err, &at) || at.Path != directory {
		return err
	}
	return cause.WithHint(Simplify(err), "create the folder first: meshnode fs mkdir -p "+shellword.Path(directory))
}
