package meshfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// A removal whose outcome is unknown is retried, so that one slow name of thousands does not
	// abort a recursive delete.
	forgetTries = 3
	forgetWait  = 250 * time.Millisecond
	// maxRaces bounds how often an operation starts over because of concurrent writes.
	maxRaces = 20
)

// Remove removes a file, a link or an empty directory. With all, it also removes a directory's contents.
func (t *Tree) Remove(ctx context.Context, name string, all bool) error {
	clean, err := namespace.Clean(name)
	if err != nil {
		return err
	}
	if clean == "/" {
		return fmt.Errorf("%w: / cannot be removed", api.ErrInput)
	}
	e, err := t.lookup(ctx, clean)
	if err == nil {
		err = t.remove(ctx, e, all)
	}
	if err == nil {
		t.touchParent(ctx, clean)
	}
	return pathError("remove", clean, err)
}

// touchParent updates the time of the directory from which a name was removed. The removal stands even
// if that fails.
func (t *Tree) touchParent(ctx context.Context, clean string) {
	if err := t.touch(ctx, path.Dir(clean)); err != nil && !notADir(err) {
		t.cfg.Logger.Debug("failed to update the time of a folder", "path", path.Dir(clean), "error", err)
	}
}

// remove removes e, or whatever replaces it in the meantime.
func (t *Tree) remove(ctx context.Context, e namespace.Entry, all bool) (err error) {
	for range maxRaces {
		if e.Info.Kind == api.KindFolder {
			err = t.removeDir(ctx, e, all)
		} else {
			err = t.forget(ctx, e, false)
		}
		if !errors.Is(err, api.ErrChanged) {
			return err
		}
		if e, err = t.lookup(ctx, e.Info.Path); err != nil {
			return err
		}
	}
	return api.ErrChanged
}

func (t *Tree) removeDir(ctx context.Context, dir namespace.Entry, all bool) error {
	if err := t.empty(ctx, dir.Key, all); err != nil {
		return err
	}
	if err := t.forget(ctx, dir, false); err != nil {
		return err
	}
	// A concurrent write may have found the directory still in place; see saveAll.
	err := t.empty(ctx, dir.Key, all)
	if errors.Is(err, api.ErrNotEmpty) {
		return cmp.Or(ignore(t.create(ctx, dir.Info, nil), fs.ErrExist), err)
	}
	return err
}

// empty removes the contents of a directory. Without all, it fails with api.ErrNotEmpty if there are any.
func (t *Tree) empty(ctx context.Context, dir string, all bool) error {
	children, err := t.children(ctx, dir)
	if err != nil {
		return err
	}
	if len(children) > 0 && !all {
		return api.ErrNotEmpty
	}
	return fanout.Do(ctx, parallelNames, children, func(ctx context.Context, e namespace.Entry) error {
		return pathError("remove", e.Info.Path, ignore(t.remove(ctx, e, true), fs.ErrNotExist))
	})
}

// forget removes the versions that e stands for, and no later ones. It fails with fs.ErrNotExist if
// they are gone, and with api.ErrChanged if they were replaced or, with exact, if their attributes
// have changed.
func (t *Tree) forget(ctx context.Context, e namespace.Entry, exact bool) error {
	for try := 1; ; try++ {
		err := t.update(ctx, e.Key, func(s protocol.FileState, _ namespace.Author) (protocol.FileState, error) {
			found, err := namespace.Find(s, e)
			if err != nil {
				return s, err
			}
			if exact && (found.Info.Mode != e.Info.Mode || !found.Info.ModTime.Equal(e.Info.ModTime)) {
				return s, api.ErrChanged
			}
			return namespace.Remove(s, found), nil
		})
		if try > 1 {
			err = ignore(err, fs.ErrNotExist) // the earlier try took effect
		}
		if !errors.Is(err, api.ErrMaybe) || try == forgetTries || !lifetime.Sleep(ctx, forgetWait) {
			return err
		}
	}
}
