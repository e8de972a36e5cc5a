package mount

import (
	"context"
	iofs "io/fs"
	"path"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// change runs an operation on a name in a directory.
func (e *entry) change(kernel context.Context, name string, do func(ctx context.Context, at string) error) syscall.Errno {
	ctx, done := e.m.request(kernel)
	defer done()
	at, err := e.path(name)
	if err == nil {
		err = do(ctx, at)
	}
	if err == nil {
		e.unname(name)
	}
	return e.m.errno(err)
}

// Mkdir and Symlink look the new entry up, so that the kernel caches the time that the tree stored.

func (e *entry) Mkdir(kernel context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	errno := e.change(kernel, name, func(ctx context.Context, at string) error {
		return e.m.files.Mkdir(ctx, at, iofs.FileMode(mode&0o777))
	})
	return e.created(kernel, name, syscall.S_IFDIR, errno, out)
}

func (e *entry) Symlink(kernel context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	errno := e.change(kernel, name, func(ctx context.Context, at string) error {
		return e.m.files.Symlink(ctx, target, at)
	})
	return e.created(kernel, name, syscall.S_IFLNK, errno, out)
}

// created returns the entry that an operation with the given result has created.
func (e *entry) created(kernel context.Context, name string, kind uint32, errno syscall.Errno, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if errno != fs.OK {
		return nil, errno
	}
	e.RmChild(name) // an entry that another node removed must not be reused
	child, errno := e.lookup(kernel, name, e.m.files.Stat, out)
	if errno == fs.OK && child.Mode() != kind { // another node has replaced it already
		return nil, syscall.EEXIST
	}
	return child, errno
}

// Link refuses hard links, which the tree cannot represent.
func (e *entry) Link(context.Context, fs.InodeEmbedder, string, *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return nil, syscall.EPERM
}

func (e *entry) Unlink(kernel context.Context, name string) syscall.Errno {
	return e.change(kernel, name, func(ctx context.Context, at string) error { return e.m.files.Remove(ctx, at, false) })
}

// Rmdir is the same as Unlink, because the kernel has checked the type.
func (e *entry) Rmdir(kernel context.Context, name string) syscall.Errno {
	return e.Unlink(kernel, name)
}

// Rename has no time limit, because moving a large directory takes long.
func (e *entry) Rename(_ context.Context, name string, to fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	parent, ok := to.(*entry)
	if !ok || flags&^unix.RENAME_NOREPLACE != 0 {
		return syscall.EINVAL
	}
	src, err := e.path(name)
	if err != nil {
		return e.m.errno(err)
	}
	dst, err := parent.path(newName)
	if err == nil {
		err = e.m.files.Rename(e.m.life, src, dst, flags&unix.RENAME_NOREPLACE == 0)
	}
	if err == nil {
		e.unname(name)
		parent.unname(newName)
	}
	return e.m.errno(err)
}

// listing is an open directory. go-fuse serializes the calls to it.
type listing struct {
	directory *entry
	entries   []fuse.DirEntry // nil until the first read
	next      uint64
}

var _ interface {
	fs.FileReaddirenter
	fs.FileSeekdirer
	fs.FileLookuper
	fs.FileFsyncdirer
} = (*listing)(nil)

func (e *entry) OpendirHandle(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return &listing{directory: e}, 0, fs.OK
}

func (l *listing) Readdirent(kernel context.Context) (*fuse.DirEntry, syscall.Errno) {
	if l.entries == nil {
		if err := l.load(kernel); err != nil {
			return nil, l.directory.m.errno(err)
		}
	}
	if l.next >= uint64(len(l.entries)) {
		return nil, fs.OK
	}
	l.next++
	return &l.entries[l.next-1], fs.OK
}

func (l *listing) load(kernel context.Context) error {
	ctx, done := l.directory.m.request(kernel)
	defer done()
	at, err := l.directory.path("")
	if err != nil {
		return err
	}
	all, err := l.directory.m.files.List(ctx, at)
	if err != nil {
		return err
	}
	l.entries = make([]fuse.DirEntry, len(all))
	for i, info := range all {
		l.entries[i] = fuse.DirEntry{Name: path.Base(info.Path), Mode: typeOf(info.Kind), Off: uint64(i + 1)}
		if known := l.directory.GetChild(l.entries[i].Name); known != nil {
			l.entries[i].Ino = known.StableAttr().Ino
		}
	}
	return nil
}

// Seekdir lists the directory again after a rewind, as rewinddir(3) requires.
func (l *listing) Seekdir(_ context.Context, off uint64) syscall.Errno {
	l.next = off
	if off == 0 {
		l.entries = nil
	}
	return fs.OK
}

// Lookup serves READDIRPLUS from the attributes that the listing has just cached.
func (l *listing) Lookup(kernel context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return l.directory.lookup(kernel, name, l.directory.m.files.Stat, out)
}

// Fsyncdir has nothing to do: changes to a directory are synchronous.
func (l *listing) Fsyncdir(context.Context, uint32) syscall.Errno { return fs.OK }
