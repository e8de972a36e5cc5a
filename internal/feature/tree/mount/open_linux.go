package mount

import (
	"context"
	"errors"
	iofs "io/fs"
	"maps"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
)

// Open opens the current version of the file. If this inode cannot show that version, Open returns
// ESTALE, and the kernel looks the path up again and retries once. O_TRUNC arrives as a Setattr.
func (e *entry) Open(kernel context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	ctx, done := e.m.request(kernel)
	defer done()
	retry := e.m.retries.take(kernel)
	h, err := e.open(ctx, int(flags)&syscall.O_ACCMODE, retry)
	switch {
	case errors.Is(err, errStale) && retry:
		return nil, 0, syscall.ENOENT
	case errors.Is(err, errStale):
		e.m.retries.add(kernel)
	}
	if err != nil {
		return nil, 0, e.m.errno(err)
	}
	// The kernel drops the cached pages on every open, but not the cached attributes.
	e.dropAttributes()
	return h, 0, fs.OK
}

func (e *entry) open(ctx context.Context, flags int, retry bool) (*handle, error) {
	var current *treefs.Handle
	at, err := e.path("")
	if retry {
		at, err = e.lastPath()
	}
	if err == nil {
		current, err = e.m.files.Open(ctx, at, flags, 0)
	}
	if errors.Is(err, api.ErrIsFolder) || errors.Is(err, api.ErrInput) {
		err = errStale // the name now has another type
	}
	if err = staleIfMissing(err); err != nil && !errors.Is(err, errStale) {
		return nil, err
	}
	h, err := e.attach(current, flags, retry)
	if current != nil && (h == nil || h.Handle != current) {
		_ = current.Close(ctx) // it has no changes of its own
	}
	return h, err
}

// attach adds a handle to the entry. current is nil if the path no longer names a file.
func (e *entry) attach(current *treefs.Handle, flags int, retry bool) (h *handle, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	open := len(e.handles) > 0
	switch {
	case current != nil && open && e.handles[0].SameVersion(current):
	case current != nil && !open && retry:
	case current != nil && !open && e.size == current.Stat().Size:
	case open && retry:
		// Either the retry's lookup has just found this version to be current, or the caller
		// reopens a descriptor through /proc.
		if current, err = e.handles[0].Dup(flags); err != nil {
			return nil, err
		}
	default:
		return nil, errStale
	}
	h = &handle{Handle: current, e: e}
	e.handles = append(e.handles, h)
	if h.Writable() {
		e.m.writers.Store(h, nil)
	}
	return h, nil
}

// detach removes a handle from the entry.
func (e *entry) detach(h *handle) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.m.writers.Delete(h)
	e.size = h.Stat().Size // the kernel has followed the writes
	e.handles = slices.DeleteFunc(e.handles, func(other *handle) bool { return other == h })
	if len(e.handles) == 0 && e.forget != nil {
		e.forget()
	}
}

func (e *entry) Create(kernel context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	e.m.retries.take(kernel)
	// Creating needs write access even if the caller only wants to read.
	how := int(flags)&(os.O_TRUNC|os.O_EXCL) | os.O_RDWR | os.O_CREATE
	h := &handle{}
	errno := e.change(kernel, name, func(ctx context.Context, at string) (err error) {
		h.Handle, err = e.m.files.Open(ctx, at, how, iofs.FileMode(mode&0o777))
		return err
	})
	if errno != fs.OK {
		return nil, nil, 0, errno
	}
	h.e = e.newChild(kernel, syscall.S_IFREG, 0)
	h.createdIn = e
	h.e.handles = []*handle{h}
	e.m.writers.Store(h, nil)
	h.e.fill(&out.Attr, h.Stat())
	return h.e.EmbeddedInode(), h, 0, fs.OK
}

// The kernel fails these notifications only if it has forgotten the inode, and its caches with it.

func (e *entry) dropAttributes() { _ = e.NotifyContent(-1, 0) }

// dropCaches waits for pending reads, so the caller must not hold anything that they need.
func (e *entry) dropCaches() { _ = e.NotifyContent(0, 0) }

const (
	// retryWindow limits the time between an ESTALE and the kernel's retry.
	retryWindow = 15 * time.Second
	// maxRetries is the number of recorded threads at which expired ones are dropped.
	maxRetries = 1024
)

// retries records the threads whose open got ESTALE. The kernel retries only once, so the second
// attempt must settle for the version that its lookup found. The zero value is ready to use.
type retries struct {
	mu    sync.Mutex
	since map[uint32]time.Time
}

func threadOf(kernel context.Context) uint32 {
	if caller, ok := fuse.FromContext(kernel); ok {
		return caller.Pid
	}
	return 0
}

func (r *retries) add(kernel context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.since == nil {
		r.since = map[uint32]time.Time{}
	}
	if len(r.since) >= maxRetries {
		maps.DeleteFunc(r.since, func(_ uint32, at time.Time) bool { return time.Since(at) > retryWindow })
	}
	r.since[threadOf(kernel)] = time.Now()
}

// take reports whether the request is a retry, and ends that retry.
func (r *retries) take(kernel context.Context) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	thread := threadOf(kernel)
	at, ok := r.since[thread]
	delete(r.since, thread)
	return ok && time.Since(at) <= retryWindow
}
