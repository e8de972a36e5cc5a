package treefs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
)

// Stat returns the attributes of a path, which may be cached and include unsaved changes. It fails
// with fs.ErrNotExist.
func (t *FS) Stat(ctx context.Context, name string) (api.FileInfo, error) {
	full, err := t.full(name)
	if err != nil {
		return api.FileInfo{}, err
	}
	return t.stat(ctx, full)
}

func (t *FS) stat(ctx context.Context, full string) (api.FileInfo, error) {
	if info, ok := t.pending(full); ok {
		return info, nil
	}
	return t.attrs.stat(ctx, t.tree, full)
}

// Refresh is like Stat, but bypasses the cache. If another node has replaced or removed the file,
// the handles that have it open stop being current.
func (t *FS) Refresh(ctx context.Context, name string) (api.FileInfo, error) {
	full, err := t.full(name)
	if err != nil {
		return api.FileInfo{}, err
	}
	return t.refresh(ctx, full)
}

func (t *FS) refresh(ctx context.Context, full string) (api.FileInfo, error) {
	asked := t.attrs.token()
	if info, ok := t.pending(full); ok {
		return info, nil
	}
	info, err := t.attrs.fetch(ctx, t.tree, full)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return info, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.open[full]; p != nil && t.attrs.unchanged(asked, full) {
		p.reconcile(info)
	}
	return info, err
}

// mustBeDir fails unless the path is a directory.
func (t *FS) mustBeDir(ctx context.Context, full string) error {
	info, err := t.stat(ctx, full)
	if err == nil && info.Kind != api.KindFolder {
		err = api.ErrNotFolder
	}
	return err
}

// List returns the entries of a directory, sorted by name. It fails with fs.ErrNotExist and
// api.ErrNotFolder.
func (t *FS) List(ctx context.Context, name string) ([]api.FileInfo, error) {
	full, err := t.full(name)
	if err != nil {
		return nil, err
	}
	asked := t.attrs.token()
	// Collect unsaved files first: one that is saved during the listing may be missing from it.
	unsaved := t.pendingIn(full)
	all, err := t.tree.List(ctx, full)
	if err != nil {
		return nil, err
	}
	for _, info := range all {
		t.attrs.store(asked, info)
	}
	for _, info := range unsaved {
		all = with(all, info)
	}
	return all, nil
}

// with inserts or replaces an entry in a list that is sorted by path.
func with(all []api.FileInfo, info api.FileInfo) []api.FileInfo {
	at, found := slices.BinarySearchFunc(all, info.Path, func(i api.FileInfo, name string) int { return strings.Compare(i.Path, name) })
	if found {
		all[at] = info
		return all
	}
	return slices.Insert(all, at, info)
}

// Mkdir makes a directory. It fails with fs.ErrExist, fs.ErrNotExist and api.ErrNotFolder.
func (t *FS) Mkdir(ctx context.Context, name string, mode fs.FileMode) error {
	return t.create("mkdir", name, func(full string) error { return t.tree.Mkdir(ctx, full, mode, false) })
}

// Symlink makes a symbolic link. It fails with fs.ErrExist and fs.ErrNotExist.
func (t *FS) Symlink(ctx context.Context, target, name string) error {
	return t.create("symlink", name, func(full string) error { return t.tree.Symlink(ctx, target, full) })
}

// create adds an entry to the tree with add, unless an unsaved file has its path.
func (t *FS) create(op, name string, add func(full string) error) error {
	full, err := t.changing(name)
	if err != nil {
		return err
	}
	if _, ok := t.pending(full); ok {
		return pathError(op, name, fs.ErrExist)
	}
	defer t.attrs.invalidate(full)
	return add(full)
}

// Put atomically creates or replaces a file with the content of r. It uses the Mode, ModTime and
// Base of info. It fails with api.ErrIsFolder, fs.ErrNotExist and, for a strict base,
// api.ErrChanged.
func (t *FS) Put(ctx context.Context, name string, info api.FileInfo, r io.Reader) (api.FileInfo, error) {
	full, err := t.changing(name)
	if err != nil {
		return api.FileInfo{}, err
	}
	defer t.attrs.invalidate(full)
	return t.tree.Write(ctx, api.FileInfo{Path: full, Kind: api.KindFile, Mode: info.Mode, ModTime: info.ModTime, Base: info.Base}, r)
}

// SetAttributes changes the permission bits and the modification time. A nil argument is left
// unchanged. It fails with fs.ErrNotExist.
func (t *FS) SetAttributes(ctx context.Context, name string, mode *fs.FileMode, modTime *time.Time) error {
	full, err := t.changing(name)
	if err != nil {
		return err
	}
	if f := t.currentAt(full); f != nil {
		return f.setAttributes(ctx, mode, modTime)
	}
	defer t.attrs.invalidate(full)
	return t.tree.SetAttributes(ctx, full, mode, modTime)
}
