package pathcheck

import (
	"errors"
	"io/fs"
	"path"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
)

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
	return clierr.Reword(err, at.Path+": "+why)
}

// HintMissingParent adds a hint to err if the parent folder of dst is missing.
func HintMissingParent(err error, dst string) error {
	folder := path.Dir(path.Clean("/" + strings.TrimPrefix(dst, api.TreePrefix)))
	var at *fs.PathError
	if !errors.Is(err, fs.ErrNotExist) || !errors.As(err, &at) || at.Path != folder {
		return err
	}
	return clierr.WithHint(Simplify(err), "create the folder first: meshnode fs mkdir -p "+render.ShellQuote(folder))
}
