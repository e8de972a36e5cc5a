package mount

import (
	"context"
	"errors"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
)

func lockOf(owner uint64, lk *fuse.FileLock, flags uint32) treefs.Lock {
	return treefs.Lock{
		Owner: owner, Flock: flags&fuse.FUSE_LK_FLOCK != 0, Exclusive: lk.Typ == syscall.F_WRLCK,
		Start: lk.Start, End: lk.End, PID: lk.Pid,
	}
}

func (h *handle) Getlk(kernel context.Context, owner uint64, lk *fuse.FileLock, flags uint32, out *fuse.FileLock) syscall.Errno {
	ctx, done := h.e.m.request(kernel)
	defer done()
	other, found, err := h.Conflict(ctx, lockOf(owner, lk, flags))
	*out = fuse.FileLock{Typ: syscall.F_RDLCK, Start: other.Start, End: other.End, Pid: other.PID}
	switch {
	case !found:
		out.Typ = syscall.F_UNLCK
	case other.Exclusive:
		out.Typ = syscall.F_WRLCK
	}
	return h.e.m.errno(err)
}

func (h *handle) Setlk(kernel context.Context, owner uint64, lk *fuse.FileLock, flags uint32) syscall.Errno {
	return h.setLock(kernel, lockOf(owner, lk, flags), lk.Typ, false)
}

func (h *handle) Setlkw(kernel context.Context, owner uint64, lk *fuse.FileLock, flags uint32) syscall.Errno {
	return h.setLock(kernel, lockOf(owner, lk, flags), lk.Typ, true)
}

// setLock waits until a signal arrives or the mount ends. After EINTR, the kernel restarts the
// system call if the signal's handler asks for that.
func (h *handle) setLock(kernel context.Context, l treefs.Lock, kind uint32, wait bool) syscall.Errno {
	m := h.e.m
	if kind == syscall.F_UNLCK {
		return m.errno(h.Unlock(l))
	}
	ctx, cancel := context.WithCancel(m.life)
	defer cancel()
	if wait {
		defer context.AfterFunc(kernel, cancel)()
	}
	revalidated, err := h.Lock(ctx, l, wait)
	if err != nil || !revalidated {
		return m.errno(err)
	}
	if err := h.e.follow(m.life, h); err != nil {
		return m.errno(errors.Join(err, h.Unlock(l)))
	}
	h.e.dropCaches()
	return fs.OK
}

// follow moves all handles of the entry to the version of one, because they share a page cache.
func (e *entry) follow(ctx context.Context, leader *handle) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, h := range e.handles {
		if err := h.Follow(ctx, leader.Handle); err != nil {
			return err
		}
	}
	return nil
}
