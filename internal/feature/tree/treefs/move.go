package treefs

import (
	"context"
	"errors"
	"io/fs"
	"path"

	"github.com/meshnode/meshnode/api"
)

// holdFiles keeps open files from being saved, moved or removed until undo is called.
func holdFiles(files []*file) (undo func()) {
	for _, f := range files {
		f.saving.Lock()
	}
	return func() {
		for _, f := range files {
			f.saving.Unlock()
		}
	}
}

// forgetEntry drops the cached attributes of an entry, including those of a directory's members.
func (t *FS) forgetEntry(full string, kind api.FileKind) {
	if kind == api.KindFolder {
		full = ""
	}
	t.attrs.invalidate(full)
}

// Remove removes a file, link or empty directory, and if all is set also a directory's contents. Open
// files stay usable. It fails with fs.ErrNotExist and api.ErrNotEmpty.
func (t *FS) Remove(ctx context.Context, name string, all bool) error {
	full, err := t.changing(name)
	if err != nil {
		return err
	}
	info, err := t.stat(ctx, full)
	if err != nil {
		return err
	}
	detached, err := t.remove(ctx, full, info.Kind, all)
	t.relocateLeases(detached)
	return pathError("remove", name, err)
}

func (t *FS) remove(ctx context.Context, full string, kind api.FileKind, all bool) ([]*openPath, error) {
	open := t.filesBelow(full)
	defer holdFiles(open)()
	inTree := true
	for _, f := range open {
		switch {
		case !f.isNew():
		case kind != api.KindFolder:
			inTree = false
		case !all:
			return nil, api.ErrNotEmpty
		}
	}
	defer t.forgetEntry(full, kind)
	if inTree {
		if err := t.tree.Remove(ctx, full, all); err != nil {
			return nil, err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.detachBelow(full), nil
}

// Rename moves a file, link or directory. If replace is set, it replaces a file or link, or an empty
// directory with a directory. It fails with fs.ErrNotExist, fs.ErrExist, api.ErrIsFolder,
// api.ErrNotFolder and api.ErrNotEmpty.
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
	old, err := t.refresh(ctx, dst)
	exists := err == nil
	switch {
	case exists && !replace:
		return pathError("rename", to, fs.ErrExist)
	case src == dst:
		return nil
	case Within(src, dst):
		return pathError("rename", to, api.ErrInput)
	case exists:
		err = replaceable(info, old)
	case errors.Is(err, fs.ErrNotExist):
		err = t.mustBeDir(ctx, path.Dir(dst))
	}
	if err != nil {
		return pathError("rename", to, err)
	}
	if exists && old.Kind == api.KindFolder {
		if err := t.Remove(ctx, to, false); err != nil {
			return err
		}
	}
	affected, err := t.move(ctx, src, dst, info.Kind, replace)
	t.relocateLeases(affected)
	return err
}

// replaceable fails unless info may take the place of old.
func replaceable(info, old api.FileInfo) error {
	switch directory := info.Kind == api.KindFolder; {
	case directory && old.Kind != api.KindFolder:
		return api.ErrNotFolder
	case !directory && old.Kind == api.KindFolder:
		return api.ErrIsFolder
	}
	return nil
}

// move renames an entry in the tree and the open files below it. It returns the open paths that
// were replaced, followed by those that moved.
func (t *FS) move(ctx context.Context, src, dst string, kind api.FileKind, replace bool) (affected []*openPath, err error) {
	open := t.filesBelow(src, dst)
	defer holdFiles(open)()
	for _, f := range open { // the tree can move only what it has
		if info, _ := f.state(); Within(src, info.Path) && f.isCurrent() {
			if err := f.saveHeld(ctx); err != nil {
				return nil, err
			}
		}
	}
	if replace {
		err = t.tree.Rename(ctx, src, dst)
	} else {
		err = t.tree.CopyNew(ctx, src, dst, true)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetEntry(src, kind)
	t.forgetEntry(dst, kind)
	if err != nil {
		return nil, err
	}
	replaced := t.detachBelow(dst)
	return append(replaced, t.moveBelow(src, dst)...), nil
}
