package treefs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
)

func writable(flags int) bool { return flags&(os.O_WRONLY|os.O_RDWR) != 0 }

// Open opens the current version of a file. It honors the access mode, O_CREATE, O_EXCL and O_TRUNC
// of package os. With O_EXCL the file is created in the tree at once, and of several concurrent
// callers on connected nodes only one succeeds; otherwise a new file appears with its first save.
//
// Open fails with fs.ErrNotExist, fs.ErrExist, api.ErrIsFolder, ErrReadOnly, ErrTooMany, and
// api.ErrInput for a symbolic link.
func (t *FS) Open(ctx context.Context, name string, flags int, mode fs.FileMode) (*Handle, error) {
	write, resolve := writable(flags), t.full
	if write {
		resolve = t.changing
	}
	full, err := resolve(name)
	if err != nil {
		return nil, err
	}
	var create *api.FileInfo
	if write && flags&os.O_CREATE != 0 {
		create = &api.FileInfo{Path: full, Kind: api.KindFile, Mode: uint32(mode.Perm()), ModTime: time.Now()}
	}
	exclusive := create != nil && flags&os.O_EXCL != 0
	if exclusive {
		err := t.create("open", name, func(string) error {
			_, err := t.createEmpty(ctx, *create)
			return err
		})
		if err != nil {
			return nil, pathError("open", name, err)
		}
	}
	f, err := t.openCurrent(ctx, full, create, write)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	h := &Handle{t: t, at: f.at, f: f, write: write}
	truncates := write && flags&os.O_TRUNC != 0 && !exclusive
	if truncates && !(f.isNew() && h.Stat().Size == 0) {
		if err := h.Truncate(ctx, 0); err != nil {
			h.release(true)
			return nil, err
		}
	}
	return h, nil
}

// openCurrent looks a path up in the tree, and returns a new reference to the file of that version.
// If the path is missing and create is not nil, it returns a new file with those attributes.
func (t *FS) openCurrent(ctx context.Context, full string, create *api.FileInfo, write bool) (*file, error) {
	for {
		asked := t.attrs.token()
		info, err := t.refresh(ctx, full)
		switch {
		case err == nil && info.Kind == api.KindFolder:
			err = api.ErrIsFolder
		case err == nil && info.Kind != api.KindFile:
			err = api.ErrInput
		case errors.Is(err, fs.ErrNotExist) && create != nil:
			info, err = *create, t.mustBeDir(ctx, path.Dir(full))
		}
		if err != nil {
			return nil, err
		}
		f, err := t.acquire(asked, info, write)
		if err != nil {
			return nil, err
		}
		if f != nil {
			f.retain.Do(func() { t.retainer.announce(ctx, f.opened) })
			return f, nil
		}
	}
}

// acquire returns a new reference to the file for the result of a lookup. It returns nil if a local
// change has made that result obsolete.
func (t *FS) acquire(asked uint64, info api.FileInfo, write bool) (*file, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.attrs.unchanged(asked, info.Path) {
		return nil, nil
	}
	p := t.open[info.Path]
	if p == nil {
		p = &openPath{path: info.Path, lease: pathLease{t: t}}
	}
	if p.current != nil {
		// Another handle may have opened a different version since the lookup.
		if is, unsaved := p.current.pending(); !unsaved && is.CID != info.CID {
			return nil, nil
		}
	} else if err := t.addFile(p, info); err != nil {
		return nil, err
	}
	p.current.addRef(write)
	if write {
		p.current.beginSave()
	}
	return p.current, nil
}

// addFile makes a version the current file of a path. The caller holds t.mu.
func (t *FS) addFile(p *openPath, info api.FileInfo) error {
	if t.openFiles >= maxOpen {
		return ErrTooMany
	}
	t.last++
	f := &file{t: t, at: p, number: t.last, info: info}
	if !info.CID.Defined() {
		f.written = 1 // creating the file is a change
	}
	if info.Size > 0 {
		f.opened = info.CID
		t.retainer.add(f.opened)
	}
	t.openFiles++
	t.open[p.path] = p
	p.current = f
	p.files = append(p.files, f)
	return nil
}

// addRef counts another handle. The caller holds t.mu.
func (f *file) addRef(write bool) {
	f.refs++
	if write {
		f.writers++
	}
}

// isCurrent reports whether a new handle would share the file, as far as the last lookup showed.
func (f *file) isCurrent() bool {
	f.t.mu.Lock()
	defer f.t.mu.Unlock()
	return f.at.current == f
}

// release drops a reference to a file. If that would lose unsaved changes and discard is not set,
// it does nothing and returns false.
func (t *FS) release(f *file, write, discard bool) bool {
	t.mu.Lock()
	p := f.at
	if write && f.writers == 1 && f.unsaved() {
		if !discard {
			t.mu.Unlock()
			return false
		}
		t.log.Warn("changes to a file could not be saved and are lost", "path", p.path)
		p.abandon(f)
	}
	f.refs--
	if write {
		f.writers--
	}
	unused := f.refs == 0
	if unused {
		t.removeFile(f)
	}
	t.mu.Unlock()
	if unused {
		f.drop()
	}
	return true
}

// removeFile forgets a file that has no handles. The caller holds t.mu.
func (t *FS) removeFile(f *file) {
	p := f.at
	t.openFiles--
	t.retainer.remove(f.opened)
	p.files = slices.DeleteFunc(p.files, func(other *file) bool { return other == f })
	if p.current == f {
		p.current = nil
	}
	if len(p.files) == 0 && !p.detached {
		delete(t.open, p.path)
	}
}

// Truncate shortens a file, or extends it with zeros. The change is saved at once, unless the file
// is open for writing. It fails as Open does.
func (t *FS) Truncate(ctx context.Context, name string, size int64) error {
	h, err := t.Open(ctx, name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return h.TruncateAndRelease(ctx, size)
}

// TruncateAndRelease is like FS.Truncate for the handle's version, and closes the handle.
func (h *Handle) TruncateAndRelease(ctx context.Context, size int64) error {
	if err := h.Truncate(ctx, size); err != nil {
		h.release(true)
		return err
	}
	if h.release(false) {
		return nil
	}
	return h.Close(ctx)
}
