package treefs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/node"
)

// Handle is an open file. Whoever opens it closes it.
type Handle struct {
	f     *file
	write bool
	block atomic.Int64 // that was read last

	mu       sync.Mutex
	released bool
}

// Open opens a file. The flags are those of package os: what is to be done (O_RDONLY,
// O_WRONLY, O_RDWR), O_CREATE, O_EXCL and O_TRUNC. A file that is made
// is in the tree when it is closed or flushed. It fails with fs.ErrNotExist, fs.ErrExist,
// node.ErrIsFolder, node.ErrInput for a symbolic link, ErrReadOnly and ErrTooMany.
func (t *FS) Open(ctx context.Context, name string, flags int, mode fs.FileMode) (*Handle, error) {
	write := flags&(os.O_WRONLY|os.O_RDWR) != 0
	resolve := t.full
	if write {
		resolve = t.changing
	}
	full, err := resolve(name)
	if err != nil {
		return nil, err
	}
	var f *file
	var there bool
	for f == nil {
		if f, there, err = t.tryOpen(ctx, full, flags, mode); err != nil {
			return nil, pathError("open", name, err)
		}
	}
	h := &Handle{f: f, write: write}
	if there && write && flags&os.O_TRUNC != 0 {
		if err := h.Truncate(ctx, 0); err != nil {
			h.release(true)
			return nil, err
		}
	}
	return h, nil
}

// tryOpen finds what is under a path and opens it, unless that was changed meanwhile: then
// it returns nil.
func (t *FS) tryOpen(ctx context.Context, full string, flags int, mode fs.FileMode) (f *file, there bool, err error) {
	write := flags&(os.O_WRONLY|os.O_RDWR) != 0
	asked := t.known.now()
	info, err := t.stat(ctx, full)
	there = err == nil
	switch {
	case there:
		err = openable(info, flags)
	case errors.Is(err, fs.ErrNotExist) && write && flags&os.O_CREATE != 0:
		info = node.FileInfo{Path: full, Kind: node.KindFile, Mode: uint32(mode.Perm()), ModTime: time.Now()}
		err = t.mustBeFolder(ctx, path.Dir(full))
	}
	if err != nil {
		return nil, there, err
	}
	f, err = t.acquire(asked, info, there, write)
	return f, there, err
}

func openable(info node.FileInfo, flags int) error {
	switch {
	case flags&os.O_CREATE != 0 && flags&os.O_EXCL != 0:
		return fs.ErrExist
	case info.Kind == node.KindFolder:
		return node.ErrIsFolder
	case info.Kind != node.KindFile:
		return node.ErrInput
	}
	return nil
}

// acquire counts one more who has a file open, of which something was asked; it returns
// nil if that was changed since.
func (t *FS) acquire(asked uint64, info node.FileInfo, there, write bool) (*file, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.known.still(asked, info.Path) {
		return nil, nil
	}
	f := t.files[info.Path]
	switch {
	case f != nil && there:
		f.refresh(info)
	case f == nil && len(t.files) >= maxOpen:
		return nil, ErrTooMany
	case f == nil:
		t.last++
		f = &file{t: t, number: t.last, path: info.Path, info: info, named: there}
		if !there {
			f.written = 1
		}
		t.files[info.Path] = f
	}
	f.refs++
	if write {
		f.writers++
	}
	return f, nil
}

// refresh takes over what others have put into the tree since the file was opened first,
// unless it is written here.
func (f *file) refresh(info node.FileInfo) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.spool == nil && f.written == f.saved {
		f.info = info
	}
}

// Truncate makes a file shorter, or longer with zeros. If nobody has it open for writing,
// it is put into the tree at once; else with what they write. It fails as Open does.
func (t *FS) Truncate(ctx context.Context, name string, size int64) error {
	h, err := t.Open(ctx, name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if err := h.Truncate(ctx, size); err != nil {
		h.release(true)
		return err
	}
	t.mu.Lock()
	alone := h.f.writers == 1
	t.mu.Unlock()
	if !alone && h.release(false) {
		return nil
	}
	return h.Close(ctx)
}

// Stat is what is known of the file.
func (h *Handle) Stat() node.FileInfo {
	info, _ := h.f.now()
	return info
}

// ReadAt reads content, as io.ReaderAt does.
func (h *Handle) ReadAt(ctx context.Context, p []byte, off int64) (int, error) {
	index := off / blockSize
	last := h.block.Swap(index)
	if info, spool := h.f.now(); spool == nil && off > 0 && (index == last || index == last+1) {
		h.f.t.blocks.fetchAhead(info, index)
	}
	return h.f.readAt(ctx, p, off)
}

// WriteAt writes content; what is beyond the end before it becomes zeros.
func (h *Handle) WriteAt(ctx context.Context, p []byte, off int64) (int, error) {
	if !h.write {
		return 0, ErrReadOnly
	}
	return h.f.writeAt(ctx, p, off)
}

// Truncate makes the file shorter, or longer with zeros.
func (h *Handle) Truncate(ctx context.Context, size int64) error {
	if !h.write {
		return ErrReadOnly
	}
	return h.f.truncate(ctx, size)
}

// Flush puts what was written into the tree: others see it once it has returned, and it is
// on the disk of this machine's node. Copies are made afterwards.
func (h *Handle) Flush(ctx context.Context) error {
	if !h.write {
		return nil
	}
	return h.f.save(ctx)
}

// Sync puts into the tree what anybody here has written to the file, and returns once there
// are copies, as the tree keeps files. A handle for reading will do: sync(1) has no other.
func (h *Handle) Sync(ctx context.Context) error {
	if err := h.f.save(ctx); err != nil {
		return err
	}
	return h.f.copied(ctx)
}

// Close is Flush, after which the handle must not be used. What could not be put
// into the tree when the last who could write has closed the file is lost.
func (h *Handle) Close(ctx context.Context) error {
	for {
		err := h.Flush(ctx)
		if h.release(err != nil) {
			return err
		}
	}
}

// release lets go of the file. It may be called again. It does nothing and returns false
// when that would lose what was written since the file was saved, unless that is given up.
func (h *Handle) release(giveUp bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.released {
		h.released = h.f.t.release(h.f, h.write, giveUp)
	}
	return h.released
}

func (t *FS) release(f *file, write, giveUp bool) bool {
	t.mu.Lock()
	last := write && f.writers == 1 && f.unsaved()
	if last && !giveUp {
		t.mu.Unlock()
		return false
	}
	if last { // whoever closes it is told why
		t.log.Warn("what was written to a file is lost", "path", f.path)
		f.abandonHeld()
	}
	f.refs--
	if write {
		f.writers--
	}
	unused, unwritten := f.refs == 0, f.writers == 0
	if unused && t.files[f.path] == f {
		delete(t.files, f.path)
	}
	t.mu.Unlock()
	switch {
	case unused:
		f.drop()
	case unwritten:
		f.settle()
	}
	return true
}

func pathError(op, name string, err error) error {
	var named *fs.PathError
	if err == nil || errors.As(err, &named) {
		return err
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}
