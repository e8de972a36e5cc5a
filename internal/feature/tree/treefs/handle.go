package treefs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/api"
)

// Handle is an open file. The caller must close it.
type Handle struct {
	t     *FS
	at    *openPath
	write bool
	block atomic.Int64 // index of the block that was read last

	mu       sync.RWMutex // held for reading during an operation on f
	f        *file        // changes when a lock moves the handle to a newer version
	released bool
}

func (h *Handle) file() *file {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.f
}

// Stat returns the attributes of the open version, including local changes.
func (h *Handle) Stat() api.FileInfo {
	info, _ := h.file().state()
	return info
}

// Current reports whether the handle's version was still the newest at the last lookup of its path.
func (h *Handle) Current() bool { return h.file().isCurrent() }

// Writable reports whether the handle was opened for writing.
func (h *Handle) Writable() bool { return h.write }

// SameVersion reports whether two handles share their content.
func (h *Handle) SameVersion(other *Handle) bool { return h.file() == other.file() }

// Dup returns another handle to the same version, with the access mode of flags. It fails with
// ErrReadOnly and fs.ErrClosed.
func (h *Handle) Dup(flags int) (*Handle, error) {
	write := writable(flags)
	if write && h.t.readOnly {
		return nil, ErrReadOnly
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.released {
		return nil, fs.ErrClosed
	}
	h.t.mu.Lock()
	defer h.t.mu.Unlock()
	h.f.addRef(write)
	return &Handle{t: h.t, at: h.at, f: h.f, write: write}, nil
}

// Follow moves the handle to the version of another open handle for the same path. It is for
// callers that present several handles through one cache.
func (h *Handle) Follow(ctx context.Context, leader *Handle) error {
	if h.at != leader.at || h.SameVersion(leader) {
		return nil
	}
	flags := os.O_RDONLY
	if h.write {
		flags = os.O_RDWR
	}
	dup, err := leader.Dup(flags)
	if err != nil {
		return err
	}
	return h.moveTo(ctx, dup.f)
}

// moveTo switches the handle to another file, and takes over the caller's reference to it.
func (h *Handle) moveTo(ctx context.Context, f *file) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var err error
	if !h.released && h.f != f {
		if err = ignoreLockLost(h.f.save(ctx)); err == nil {
			h.f, f = f, h.f
		}
	}
	h.t.release(f, h.write, true)
	return err
}

// ignoreLockLost lets a new lock start over from the tree's version. The unlock that ended the lost
// lock has reported the error.
func ignoreLockLost(err error) error {
	if errors.Is(err, ErrLockLost) {
		return nil
	}
	return err
}

// ReadAt reads content, as io.ReaderAt does.
func (h *Handle) ReadAt(ctx context.Context, p []byte, off int64) (int, error) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	index := off / blockSize
	last := h.block.Swap(index)
	sequential := off > 0 && (index == last || index == last+1)
	if info, spool := h.f.state(); spool == nil && sequential {
		h.t.blocks.fetchAhead(info, index)
	}
	return h.f.readAt(ctx, p, off)
}

// AtEnd is the offset that makes WriteAt append atomically.
const AtEnd = -1

// WriteAt writes content at an offset, or AtEnd. A gap before the offset is filled with zeros.
func (h *Handle) WriteAt(ctx context.Context, p []byte, off int64) (int, error) {
	if !h.write {
		return 0, ErrReadOnly
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.f.writeAt(ctx, p, off)
}

// Truncate shortens the file, or extends it with zeros.
func (h *Handle) Truncate(ctx context.Context, size int64) error {
	if !h.write {
		return ErrReadOnly
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.f.truncate(ctx, size)
}

// SetAttributes is like FS.SetAttributes, and works after the file was renamed or removed.
func (h *Handle) SetAttributes(ctx context.Context, mode *fs.FileMode, modTime *time.Time) error {
	if h.t.readOnly {
		return ErrReadOnly
	}
	return h.file().setAttributes(ctx, mode, modTime)
}

// Flush saves the file if the handle is writable. Afterwards the content is on the local node's
// disk and other nodes see it. Copies are made later.
func (h *Handle) Flush(ctx context.Context) error {
	if !h.write {
		return nil
	}
	return h.file().save(ctx)
}

// Sync saves the file and waits for its copies. A read-only handle suffices, because sync(1) opens
// files that way.
func (h *Handle) Sync(ctx context.Context) error {
	f := h.file()
	if err := f.save(ctx); err != nil {
		return err
	}
	return f.copied(ctx)
}

// Close flushes the handle and releases the locks that were taken through it. Changes that cannot
// be saved when the last writable handle closes are lost.
func (h *Handle) Close(ctx context.Context) error {
	unlocked := h.unlock(func(held heldLock) bool { return held.handle == h }, 0, WholeFile)
	for {
		err := h.Flush(ctx)
		if h.release(err != nil) {
			return errors.Join(err, unlocked)
		}
	}
}

// release drops the handle's reference, as FS.release does. It may be called twice.
func (h *Handle) release(discard bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.released {
		h.released = h.t.release(h.f, h.write, discard)
	}
	return h.released
}
