package treeops

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// Destination returns the destination path for a source named base: inside dst if dst is a directory or ends
// in "/", and otherwise dst itself.
func Destination(ctx context.Context, t *localapi.Tree, dst, base string) (string, error) {
	if strings.HasSuffix(dst, "/") { // path.Join would hide a ".."
		return dst + base, nil
	}
	info, err := t.Stat(ctx, dst)
	switch {
	case err == nil && info.Kind == node.KindFolder:
		return path.Join(dst, base), nil
	case err == nil, errors.Is(err, fs.ErrNotExist):
		return dst, nil
	}
	return "", err
}

// CheckAbsent returns an error if name exists, unless force is set.
func CheckAbsent(ctx context.Context, t *localapi.Tree, name string, force bool) error {
	if force {
		return nil
	}
	switch _, err := t.Stat(ctx, name); {
	case err == nil:
		return cause.WithHint(fmt.Errorf("%s: already exists", name), "nothing was changed; -f replaces a file")
	case errors.Is(err, fs.ErrNotExist):
		return nil
	default:
		return err
	}
}

// IsDir reports whether name is a directory in the tree. It works even after an interruption.
func IsDir(ctx context.Context, t *localapi.Tree, name string) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	info, err := t.Stat(ctx, name)
	return err == nil && info.Kind == node.KindFolder
}

// PlaceFunc copies or moves src to the path dst within the tree.
type PlaceFunc func(src, dst string) error

// Merge places the contents of directory in target, and calls done for each completed directory.
func Merge(ctx context.Context, t *localapi.Tree, directory, target string, place PlaceFunc, done func(directory string) error) error {
	in, err := t.List(ctx, directory)
	if err != nil {
		return err
	}
	if err := t.Mkdir(ctx, target, 0o755, true); err != nil {
		return err
	}
	for _, i := range in {
		to := path.Join(target, path.Base(i.Path))
		if i.Kind == node.KindFolder && IsDir(ctx, t, to) {
			err = Merge(ctx, t, i.Path, to, place, done)
		} else {
			err = place(i.Path, to)
		}
		if err != nil {
			return err
		}
	}
	return done(directory)
}

// Remove removes a file, or with recursive also a directory.
func Remove(ctx context.Context, t *localapi.Tree, name string, recursive, permanent bool) error {
	info, err := t.Stat(ctx, name)
	switch {
	case err != nil:
		return err
	case info.Kind == node.KindFolder && !recursive:
		return cause.WithHint(fmt.Errorf("%s is a folder", name), "add -r to remove folders")
	case permanent:
		return t.RemovePermanently(ctx, name, recursive)
	}
	return t.Remove(ctx, name, recursive)
}
