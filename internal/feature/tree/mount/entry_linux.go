package mount

import (
	"context"
	iofs "io/fs"
	"os"
	"path"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
)

// entry is a kernel inode: a file, directory or link. go-fuse tracks its name across renames.
type entry struct {
	fs.Inode
	m *mounted

	mu       sync.Mutex
	handles  []*handle // all show the same version
	lookedUp string    // path of the last lookup that returned this entry
	size     int64     // last size that the kernel was told
	// superseded holds the children that were replaced by a newer version while they were open.
	// Later versions keep their inode number, which programs compare to detect a replaced file.
	superseded map[string]*entry
	forget     func() // removes this entry from its parent's superseded; may be nil
}

// path returns the path of the entry, or of a name in it. It fails with errStale if the entry or
// one of its parents was removed or superseded.
func (e *entry) path(name string) (string, error) {
	for at := e.EmbeddedInode(); !at.IsRoot(); {
		var own string
		if own, at = at.Parent(); at == nil {
			return "", errStale
		}
		name = path.Join(own, name)
	}
	return "/" + name, nil
}

// lastPath is like path, but falls back on the path at which the kernel found the entry. A rename
// can replace the entry between a lookup and the request that follows it.
func (e *entry) lastPath() (string, error) {
	at, err := e.path("")
	e.mu.Lock()
	defer e.mu.Unlock()
	if err != nil && e.lookedUp != "" {
		return e.lookedUp, nil
	}
	return at, err
}

// typeOf returns the file type bits of a mode.
func typeOf(kind api.FileKind) uint32 {
	switch kind {
	case api.KindFolder:
		return syscall.S_IFDIR
	case api.KindLink:
		return syscall.S_IFLNK
	}
	return syscall.S_IFREG
}

// fill reports the entry's attributes to the kernel. While the entry is open, those of the open
// version take precedence over info, because the kernel limits reads to the size that it was told.
func (e *entry) fill(out *fuse.Attr, info api.FileInfo) {
	const blockSize, sector = 4096, 512
	e.mu.Lock()
	if len(e.handles) > 0 {
		info = e.handles[0].Stat()
	}
	e.size = info.Size
	e.mu.Unlock()
	out.Mode = typeOf(info.Kind) | info.Mode&0o777
	out.Size = uint64(info.Size)
	out.Nlink = 1
	if info.Kind == api.KindLink {
		out.Size = uint64(len(info.Target))
	}
	out.Blocks, out.Blksize = (out.Size+sector-1)/sector, blockSize
	at := info.ModTime
	if at.IsZero() {
		at = e.m.since // the root directory may have no time
	}
	out.SetTimes(&at, &at, &at)
	out.Uid, out.Gid = e.m.uid, e.m.gid
}

// anyHandle returns one of the entry's open handles, or nil.
func (e *entry) anyHandle() *handle {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.handles) == 0 {
		return nil
	}
	return e.handles[0]
}

// lastWriter returns a duplicate of the entry's newest writable handle, or nil.
func (e *entry) lastWriter() *treefs.Handle {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, h := range slices.Backward(e.handles) {
		if h.Writable() {
			dup, _ := h.Dup(os.O_WRONLY) // a handle is detached before it is closed
			return dup
		}
	}
	return nil
}

// Lookup bypasses the cache, because the kernel has its own, and asks precisely when it needs a
// current answer: for O_EXCL, for a missing name and after ESTALE.
func (e *entry) Lookup(kernel context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	child, errno := e.lookup(kernel, name, e.m.files.Refresh, out)
	if errno != fs.OK {
		e.m.retries.take(kernel) // the retry of an open ends here
	}
	return child, errno
}

type statFunc func(ctx context.Context, name string) (api.FileInfo, error)

func (e *entry) lookup(kernel context.Context, name string, stat statFunc, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	ctx, done := e.m.request(kernel)
	defer done()
	at, err := e.path(name)
	if err != nil {
		return nil, e.m.errno(err)
	}
	info, err := stat(ctx, at)
	if err != nil {
		return nil, e.m.errno(err)
	}
	child := e.childFor(kernel, name, typeOf(info.Kind))
	child.fill(&out.Attr, info)
	child.mu.Lock()
	defer child.mu.Unlock()
	child.lookedUp = at
	return child.EmbeddedInode(), fs.OK
}

// childFor returns the entry for the current version of a name. That is the known one, unless it
// has another type or is open at an outdated version.
func (e *entry) childFor(ctx context.Context, name string, kind uint32) *entry {
	if known := e.GetChild(name); known != nil && known.Mode() == kind {
		child := known.Operations().(*entry)
		if h := child.anyHandle(); h == nil || h.Current() {
			return child
		}
		e.supersede(name, child)
		return e.newChild(ctx, kind, known.StableAttr().Ino)
	}
	// The kernel may have forgotten the successor of an entry that is still open.
	e.mu.Lock()
	old := e.superseded[name]
	e.mu.Unlock()
	if old != nil && old.Mode() == kind {
		return e.newChild(ctx, kind, old.StableAttr().Ino)
	}
	return e.newChild(ctx, kind, 0)
}

// newChild returns a new entry. If number is zero, go-fuse chooses the inode number.
func (e *entry) newChild(ctx context.Context, kind uint32, number uint64) *entry {
	child, id := &entry{m: e.m}, fs.StableAttr{Mode: kind, Ino: number}
	if number != 0 {
		id.Gen = e.m.generations.Add(1)
	}
	e.NewInode(ctx, child, id)
	return child
}

// supersede remembers a child for as long as it is open.
func (e *entry) supersede(name string, child *entry) {
	child.mu.Lock()
	defer child.mu.Unlock()
	if len(child.handles) == 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.superseded == nil {
		e.superseded = map[string]*entry{}
	}
	e.superseded[name] = child
	child.forget = func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.superseded[name] == child {
			delete(e.superseded, name)
		}
	}
}

// unname records that a name no longer refers to the file that it did.
func (e *entry) unname(name string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.superseded, name)
}

// stat returns the entry's attributes, which may be cached.
func (e *entry) stat(ctx context.Context) (api.FileInfo, error) {
	if h := e.anyHandle(); h != nil {
		return h.Stat(), nil
	}
	at, err := e.lastPath()
	if err != nil {
		return api.FileInfo{}, err
	}
	info, err := e.m.files.Stat(ctx, at)
	if err == nil && typeOf(info.Kind) != e.Mode() {
		err = errStale
	}
	return info, staleIfMissing(err)
}

func (e *entry) Getattr(kernel context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	ctx, done := e.m.request(kernel)
	defer done()
	info, err := e.stat(ctx)
	if err == nil {
		e.fill(&out.Attr, info)
	}
	return e.m.errno(err)
}

// Setattr ignores the owner and the access time.
func (e *entry) Setattr(kernel context.Context, f fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	ctx, done := e.m.request(kernel)
	defer done()
	if size, ok := in.GetSize(); ok {
		if err := e.truncate(ctx, f, int64(size)); err != nil {
			return e.m.errno(err)
		}
	}
	var mode *iofs.FileMode
	if bits, ok := in.GetMode(); ok {
		mode = new(iofs.FileMode(bits & 0o777))
	}
	var modTime *time.Time
	if at, ok := in.GetMTime(); ok {
		modTime = &at
	}
	if mode != nil || modTime != nil {
		if err := e.setAttributes(ctx, mode, modTime); err != nil {
			return e.m.errno(err)
		}
	}
	return e.Getattr(kernel, f, out)
}

// setAttributes prefers an open handle, which works after the entry has lost its name. The kernel
// does not pass the handle of fchmod and futimens.
func (e *entry) setAttributes(ctx context.Context, mode *iofs.FileMode, modTime *time.Time) error {
	if h := e.anyHandle(); h != nil {
		return h.SetAttributes(ctx, mode, modTime)
	}
	at, err := e.path("")
	if err != nil {
		return err
	}
	return e.m.files.SetAttributes(ctx, at, mode, modTime)
}

// truncate prefers a handle that is open for writing. The kernel passes none for O_TRUNC, and by then the
// path may have another node's version, which the writes that follow would not reach.
func (e *entry) truncate(ctx context.Context, f fs.FileHandle, size int64) error {
	if h, ok := f.(*handle); ok {
		return h.Truncate(ctx, size)
	}
	if h := e.lastWriter(); h != nil {
		return h.TruncateAndRelease(ctx, size)
	}
	at, err := e.path("")
	if err != nil {
		return err
	}
	return e.m.files.Truncate(ctx, at, size)
}

func (e *entry) Readlink(kernel context.Context) ([]byte, syscall.Errno) {
	ctx, done := e.m.request(kernel)
	defer done()
	info, err := e.stat(ctx)
	return []byte(info.Target), e.m.errno(err)
}

// Setxattr and Removexattr return ENOSYS, after which the kernel stops asking and reports ENOTSUP.
// A mount option does the same for reading attributes.

func (e *entry) Setxattr(context.Context, string, []byte, uint32) syscall.Errno {
	return syscall.ENOSYS
}

func (e *entry) Removexattr(context.Context, string) syscall.Errno { return syscall.ENOSYS }

// Statfs describes the disk of the spool files, because no node knows the capacity of the mesh.
func (e *entry) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	var st syscall.Statfs_t
	if err := syscall.Statfs(e.m.files.Spool(), &st); err != nil {
		return fs.ToErrno(err)
	}
	out.FromStatfsT(&st)
	out.NameLen = treefs.MaxName
	return fs.OK
}

// go-fuse discovers these methods by type assertion, so a wrong signature would go unnoticed.
var _ interface {
	fs.NodeLookuper
	fs.NodeGetattrer
	fs.NodeSetattrer
	fs.NodeOpendirHandler
	fs.NodeMkdirer
	fs.NodeSymlinker
	fs.NodeReadlinker
	fs.NodeLinker
	fs.NodeUnlinker
	fs.NodeRmdirer
	fs.NodeRenamer
	fs.NodeStatfser
	fs.NodeSetxattrer
	fs.NodeRemovexattrer
	fs.NodeOpener
	fs.NodeCreater
} = (*entry)(nil)
