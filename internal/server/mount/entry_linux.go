package mount

import (
	"context"
	"path"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	iofs "io/fs"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/meshnode/meshnode/internal/server/treefs"
	"github.com/meshnode/meshnode/node"
)

const (
	// answerWithin bounds a request, but for those that put a file into the tree: who
	// waits for the kernel can be killed only when it has an answer.
	answerWithin = 2 * time.Minute
	// grace is how much longer an interrupted request may take: programs in Go interrupt
	// their own system calls all the time, and do not mean it.
	grace = time.Second
)

// entry is a file, folder or link that the kernel knows. What it is called is asked of
// go-fuse each time, which moves it when it is renamed.
type entry struct {
	fs.Inode
	m *mounted
}

// request is the context of one request.
func (m *mounted) request(kernel context.Context) (context.Context, func()) {
	ctx, cancel := context.WithTimeout(m.life, answerWithin)
	stop := context.AfterFunc(kernel, func() {
		late := time.AfterFunc(grace, cancel)
		context.AfterFunc(ctx, func() { late.Stop() })
	})
	return ctx, func() { stop(); cancel() }
}

func (e *entry) path() string { return "/" + e.Path(nil) }

func (e *entry) child(name string) string { return path.Join(e.path(), name) }

// typeOf is the type of what is under a name, as a mode has it.
func typeOf(kind node.FileKind) uint32 {
	switch kind {
	case node.KindFolder:
		return syscall.S_IFDIR
	case node.KindLink:
		return syscall.S_IFLNK
	}
	return syscall.S_IFREG
}

// fill says what is under a name.
func (m *mounted) fill(out *fuse.Attr, info node.FileInfo) {
	const blockSize, sector = 4096, 512
	out.Mode = typeOf(info.Kind) | info.Mode&0o777
	out.Size = uint64(info.Size)
	out.Nlink = 1
	if info.Kind == node.KindLink {
		out.Size = uint64(len(info.Target))
	}
	out.Blocks, out.Blksize = (out.Size+sector-1)/sector, blockSize
	at := info.ModTime
	if at.IsZero() {
		at = m.since // the topmost folder
	}
	out.SetTimes(&at, &at, &at)
	out.Uid, out.Gid = m.uid, m.gid
}

// inode is what go-fuse knows of a name: the one it knew, with its number, or a new one.
func (e *entry) inode(ctx context.Context, name string, info node.FileInfo, out *fuse.EntryOut) *fs.Inode {
	e.m.fill(&out.Attr, info)
	kind := typeOf(info.Kind)
	if is := e.GetChild(name); is != nil && is.StableAttr().Mode&syscall.S_IFMT == kind {
		return is
	}
	return e.NewInode(ctx, &entry{m: e.m}, fs.StableAttr{Mode: kind})
}

func (e *entry) Lookup(kernel context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	ctx, done := e.m.request(kernel)
	defer done()
	info, err := e.m.files.Stat(ctx, e.child(name))
	if err != nil {
		return nil, e.m.errno(err)
	}
	return e.inode(kernel, name, info, out), fs.OK
}

func (e *entry) Getattr(kernel context.Context, f fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	if h, ok := f.(*handle); ok {
		e.m.fill(&out.Attr, h.Stat())
		return fs.OK
	}
	ctx, done := e.m.request(kernel)
	defer done()
	info, err := e.m.files.Stat(ctx, e.path())
	if err != nil {
		return e.m.errno(err)
	}
	e.m.fill(&out.Attr, info)
	return fs.OK
}

// Setattr leaves the owner as it is.
func (e *entry) Setattr(kernel context.Context, f fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	ctx, done := e.m.request(kernel)
	defer done()
	h, _ := f.(*handle)
	if size, ok := in.GetSize(); ok {
		if err := e.truncate(ctx, h, int64(size)); err != nil {
			return e.m.errno(err)
		}
	}
	var mode *iofs.FileMode
	if bits, ok := in.GetMode(); ok {
		m := iofs.FileMode(bits & 0o777)
		mode = &m
	}
	var modTime *time.Time
	if at, ok := in.GetMTime(); ok {
		modTime = &at
	}
	if mode != nil || modTime != nil {
		var err error
		if h != nil {
			err = h.SetAttributes(ctx, mode, modTime)
		} else {
			err = e.m.files.SetAttributes(ctx, e.path(), mode, modTime)
		}
		if err != nil {
			return e.m.errno(err)
		}
	}
	return e.Getattr(kernel, f, out)
}

// truncate is for who has the file open, and for who has not.
func (e *entry) truncate(ctx context.Context, h *handle, size int64) error {
	if h != nil {
		return h.Truncate(ctx, size)
	}
	return e.m.files.Truncate(ctx, e.path(), size)
}

func (e *entry) Readdir(kernel context.Context) (fs.DirStream, syscall.Errno) {
	ctx, done := e.m.request(kernel)
	defer done()
	all, err := e.m.files.List(ctx, e.path())
	if err != nil {
		return nil, e.m.errno(err)
	}
	list := make([]fuse.DirEntry, len(all))
	for i, info := range all {
		list[i] = fuse.DirEntry{Name: path.Base(info.Path), Mode: typeOf(info.Kind)}
		if is := e.GetChild(list[i].Name); is != nil {
			list[i].Ino = is.StableAttr().Ino
		}
	}
	return fs.NewListDirStream(list), fs.OK
}

// Fsync is that of files, and of folders: their names are in the tree as soon as they are made.
func (e *entry) Fsync(_ context.Context, f fs.FileHandle, _ uint32) syscall.Errno {
	if h, ok := f.(*handle); ok {
		return e.m.errno(h.Sync(e.m.life))
	}
	return fs.OK
}

func (e *entry) Mkdir(kernel context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	ctx, done := e.m.request(kernel)
	defer done()
	at := e.child(name)
	if err := e.m.files.Mkdir(ctx, at, iofs.FileMode(mode&0o777)); err != nil {
		return nil, e.m.errno(err)
	}
	info := node.FileInfo{Path: at, Kind: node.KindFolder, Mode: mode, ModTime: time.Now()}
	return e.inode(kernel, name, info, out), fs.OK
}

func (e *entry) Symlink(kernel context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	ctx, done := e.m.request(kernel)
	defer done()
	at := e.child(name)
	if err := e.m.files.Symlink(ctx, target, at); err != nil {
		return nil, e.m.errno(err)
	}
	info := node.FileInfo{Path: at, Kind: node.KindLink, Mode: 0o777, Target: target, ModTime: time.Now()}
	return e.inode(kernel, name, info, out), fs.OK
}

func (e *entry) Readlink(kernel context.Context) ([]byte, syscall.Errno) {
	ctx, done := e.m.request(kernel)
	defer done()
	info, err := e.m.files.Stat(ctx, e.path())
	switch {
	case err != nil:
		return nil, e.m.errno(err)
	case info.Kind != node.KindLink:
		return nil, syscall.EINVAL
	}
	return []byte(info.Target), fs.OK
}

// Link refuses hard links: a name is a file here.
func (e *entry) Link(context.Context, fs.InodeEmbedder, string, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EPERM
}

// Extended attributes: the kernel does not ask again after this answer, and says ENOTSUP.
// (Those that are read are refused by an option of the mount.)

func (e *entry) Setxattr(context.Context, string, []byte, uint32) syscall.Errno {
	return syscall.ENOSYS
}

func (e *entry) Removexattr(context.Context, string) syscall.Errno { return syscall.ENOSYS }

func (e *entry) Unlink(kernel context.Context, name string) syscall.Errno {
	return e.remove(kernel, name)
}

func (e *entry) Rmdir(kernel context.Context, name string) syscall.Errno {
	return e.remove(kernel, name)
}

// remove is for both: the kernel knows which is which.
func (e *entry) remove(kernel context.Context, name string) syscall.Errno {
	ctx, done := e.m.request(kernel)
	defer done()
	return e.m.errno(e.m.files.Remove(ctx, e.child(name), false))
}

// Rename moves what has a name. A folder with much in it takes long, so that no time is
// set for it.
func (e *entry) Rename(_ context.Context, name string, to fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	parent, ok := to.(*entry)
	if !ok || flags&^unix.RENAME_NOREPLACE != 0 {
		return syscall.EINVAL
	}
	replace := flags&unix.RENAME_NOREPLACE == 0
	return e.m.errno(e.m.files.Rename(e.m.life, e.child(name), parent.child(newName), replace))
}

// Statfs tells of the disk on which a file is kept while it is written: that of the mesh
// has no size that one node knows.
func (e *entry) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	var st syscall.Statfs_t
	if err := syscall.Statfs(e.m.files.Spool(), &st); err != nil {
		return fs.ToErrno(err)
	}
	out.FromStatfsT(&st)
	out.NameLen = treefs.MaxName
	return fs.OK
}
