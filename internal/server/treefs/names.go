package treefs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/node"
)

// Stat says what is under a path: of a file that is written here, what it is by now. It
// fails with fs.ErrNotExist.
func (t *FS) Stat(ctx context.Context, name string) (node.FileInfo, error) {
	full, err := t.full(name)
	if err != nil {
		return node.FileInfo{}, err
	}
	return t.stat(ctx, full)
}

func (t *FS) stat(ctx context.Context, full string) (node.FileInfo, error) {
	if f := t.at(full); f != nil {
		if info, ok := f.pending(); ok {
			return info, nil
		}
	}
	return t.known.stat(ctx, t.tree, full)
}

// mustBeFolder fails unless there is a folder.
func (t *FS) mustBeFolder(ctx context.Context, full string) error {
	info, err := t.stat(ctx, full)
	if err == nil && info.Kind != node.KindFolder {
		err = node.ErrNotFolder
	}
	return err
}

// List returns what is in a folder, by name. It fails with fs.ErrNotExist and
// node.ErrNotFolder.
func (t *FS) List(ctx context.Context, name string) ([]node.FileInfo, error) {
	full, err := t.full(name)
	if err != nil {
		return nil, err
	}
	asked := t.known.now()
	all, err := t.tree.List(ctx, full)
	if err != nil {
		return nil, err
	}
	for _, info := range all {
		t.known.learn(asked, info.Path, known{info: info, there: true})
	}
	for _, f := range t.opened(full) {
		info, ok := f.pending()
		if ok && path.Dir(info.Path) == full {
			all = with(all, info)
		}
	}
	return all, nil
}

// with puts one into a list by path.
func with(all []node.FileInfo, info node.FileInfo) []node.FileInfo {
	at, found := slices.BinarySearchFunc(all, info.Path, func(i node.FileInfo, name string) int { return strings.Compare(i.Path, name) })
	if found {
		all[at] = info
		return all
	}
	return slices.Insert(all, at, info)
}

// Mkdir makes a folder. It fails with fs.ErrExist, fs.ErrNotExist and node.ErrNotFolder.
func (t *FS) Mkdir(ctx context.Context, name string, mode fs.FileMode) error {
	full, err := t.changing(name)
	if err != nil {
		return err
	}
	if f := t.at(full); f != nil {
		if _, ok := f.pending(); ok {
			return pathError("mkdir", name, fs.ErrExist)
		}
	}
	defer t.known.forget(full)
	return t.tree.Mkdir(ctx, full, mode, false)
}

// Symlink makes a symbolic link. It fails with fs.ErrExist and fs.ErrNotExist.
func (t *FS) Symlink(ctx context.Context, target, name string) error {
	full, err := t.changing(name)
	if err != nil {
		return err
	}
	if f := t.at(full); f != nil {
		if _, ok := f.pending(); ok {
			return pathError("symlink", name, fs.ErrExist)
		}
	}
	defer t.known.forget(full)
	return t.tree.Symlink(ctx, target, full)
}

// Put atomically creates or replaces a file with the content of r. If base is not nil, it is the
// version that the content was derived from. Put fails with node.ErrIsFolder, fs.ErrNotExist and,
// for a strict base, node.ErrChanged.
func (t *FS) Put(ctx context.Context, name string, mode fs.FileMode, base *node.Base, r io.Reader) (node.FileInfo, error) {
	full, err := t.changing(name)
	if err != nil {
		return node.FileInfo{}, err
	}
	defer t.known.forget(full)
	return t.tree.Write(ctx, node.FileInfo{Path: full, Kind: node.KindFile, Mode: uint32(mode.Perm()), Base: base}, r)
}

// Refresh is like Stat, but bypasses the attribute cache.
func (t *FS) Refresh(ctx context.Context, name string) (node.FileInfo, error) {
	full, err := t.full(name)
	if err != nil {
		return node.FileInfo{}, err
	}
	t.known.forget(full)
	return t.stat(ctx, full)
}

// SetAttributes changes permission bits and time; nil leaves one as it is. It fails with
// fs.ErrNotExist.
func (t *FS) SetAttributes(ctx context.Context, name string, mode *fs.FileMode, modTime *time.Time) error {
	full, err := t.changing(name)
	if err != nil {
		return err
	}
	if f := t.at(full); f != nil {
		return f.setAttributes(ctx, mode, modTime)
	}
	defer t.known.forget(full)
	return t.tree.SetAttributes(ctx, full, mode, modTime)
}

// SetAttributes is FS.SetAttributes for the open file, whatever its name is by now.
func (h *Handle) SetAttributes(ctx context.Context, mode *fs.FileMode, modTime *time.Time) error {
	if h.f.t.readOnly {
		return ErrReadOnly
	}
	return h.f.setAttributes(ctx, mode, modTime)
}

// setAttributes tells the tree, unless it will be told with the content.
func (f *file) setAttributes(ctx context.Context, mode *fs.FileMode, modTime *time.Time) error {
	f.saving.Lock()
	defer f.saving.Unlock()
	f.mu.Lock()
	later := f.gone || f.written != f.saved
	f.mu.Unlock()
	if !later {
		f.t.mu.Lock()
		full := f.path
		f.t.mu.Unlock()
		defer f.t.known.forget(full)
		if err := f.t.tree.SetAttributes(ctx, full, mode, modTime); err != nil {
			return err
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if mode != nil {
		f.info.Mode = uint32(mode.Perm())
	}
	if modTime != nil {
		f.info.ModTime = *modTime
	}
	return nil
}

// holdFiles keeps open files from being saved, moved and removed, until it is undone.
func holdFiles(files []*file) (undo func()) {
	for _, f := range files { // in the order of their numbers, as all do
		f.saving.Lock()
	}
	return func() {
		for _, f := range files {
			f.saving.Unlock()
		}
	}
}

// Remove removes a file, link or empty folder; with all also what is in a folder. Who
// has a file open keeps it. It fails with fs.ErrNotExist and node.ErrNotEmpty.
func (t *FS) Remove(ctx context.Context, name string, all bool) error {
	full, err := t.changing(name)
	if err != nil {
		return err
	}
	info, err := t.stat(ctx, full)
	if err != nil {
		return err
	}
	open := t.opened(full)
	defer holdFiles(open)()
	inTree := true
	for _, f := range open {
		switch {
		case !f.isNew():
		case info.Kind != node.KindFolder:
			inTree = false
		case !all:
			return pathError("remove", name, node.ErrNotEmpty)
		}
	}
	if inTree {
		err = t.tree.Remove(ctx, full, all)
	}
	if info.Kind == node.KindFolder {
		full = "" // and all in it
	}
	t.known.forget(full)
	if err != nil {
		return err
	}
	for _, f := range open {
		f.abandon()
	}
	return nil
}

// Rename moves a file, link or folder. A file or link that is at its new place is
// replaced, and an empty folder by a folder, if replace says so. It fails with
// fs.ErrNotExist, fs.ErrExist, node.ErrIsFolder, node.ErrNotFolder and node.ErrNotEmpty.
func (t *FS) Rename(ctx context.Context, from, to string, replace bool) error {
	src, err := t.changing(from)
	if err != nil {
		return err
	}
	dst, err := t.changing(to)
	if err != nil {
		return err
	}
	info, err := t.stat(ctx, src)
	if err != nil {
		return err
	}
	is, err := t.stat(ctx, dst)
	there := err == nil
	switch {
	case there && !replace:
		return pathError("rename", to, fs.ErrExist)
	case src == dst:
		return nil
	case within(src, dst):
		return pathError("rename", to, node.ErrInput)
	case there:
		err = replaceable(info, is)
	case errors.Is(err, fs.ErrNotExist):
		err = t.mustBeFolder(ctx, path.Dir(dst))
	}
	if err != nil {
		return pathError("rename", to, err)
	}
	defer t.known.forget("")
	if there && is.Kind == node.KindFolder {
		if err := t.Remove(ctx, to, false); err != nil {
			return err
		}
	}
	return t.move(ctx, src, dst)
}

// replaceable fails unless one can take the place of another.
func replaceable(info, is node.FileInfo) error {
	switch folder := info.Kind == node.KindFolder; {
	case folder && is.Kind != node.KindFolder:
		return node.ErrNotFolder
	case !folder && is.Kind == node.KindFolder:
		return node.ErrIsFolder
	}
	return nil
}

// move moves what is open with what is in the tree.
func (t *FS) move(ctx context.Context, src, dst string) error {
	moved, replaced := t.opened(src), t.opened(dst)
	all := slices.Concat(moved, replaced)
	slices.SortFunc(all, byNumber)
	defer holdFiles(all)()
	for _, f := range moved { // what the tree does not have, it cannot move
		if err := f.saveHeld(ctx); err != nil {
			return err
		}
	}
	if err := t.tree.Rename(ctx, src, dst); err != nil {
		return err
	}
	for _, f := range replaced {
		f.abandon()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range moved {
		if t.files[f.path] != f {
			continue // closed, or removed, meanwhile
		}
		delete(t.files, f.path)
		f.path = dst + strings.TrimPrefix(f.path, src)
		t.files[f.path] = f
		f.mu.Lock()
		f.info.Path = f.path
		f.mu.Unlock()
	}
	return nil
}
