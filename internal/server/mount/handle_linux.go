package mount

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"

	iofs "io/fs"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/meshnode/meshnode/internal/server/treefs"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/storage"
)

// handle is a file that some program has open.
type handle struct {
	*treefs.Handle
	m *mounted
}

// ours are the flags of open that are ours to heed: the kernel does the others.
const ours = os.O_RDONLY | os.O_WRONLY | os.O_RDWR | os.O_TRUNC

func (e *entry) Open(kernel context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	ctx, done := e.m.request(kernel)
	defer done()
	h, err := e.m.files.Open(ctx, e.path(), int(flags)&ours, 0)
	if err != nil {
		return nil, 0, e.m.errno(err)
	}
	return &handle{h, e.m}, 0, fs.OK
}

func (e *entry) Create(kernel context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	ctx, done := e.m.request(kernel)
	defer done()
	// one that is opened for reading only is made all the same
	how := int(flags)&(ours|os.O_EXCL)&^os.O_WRONLY | os.O_RDWR | os.O_CREATE
	h, err := e.m.files.Open(ctx, e.child(name), how, iofs.FileMode(mode&0o777))
	if err != nil {
		return nil, nil, 0, e.m.errno(err)
	}
	info := h.Stat()
	e.m.fill(&out.Attr, info)
	return e.NewInode(kernel, &entry{m: e.m}, fs.StableAttr{Mode: syscall.S_IFREG}), &handle{h, e.m}, 0, fs.OK
}

func (h *handle) Read(kernel context.Context, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	ctx, done := h.m.request(kernel)
	defer done()
	n, err := h.ReadAt(ctx, dest, off)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, h.m.errno(err)
	}
	return fuse.ReadResultData(dest[:n]), fs.OK
}

func (h *handle) Write(kernel context.Context, data []byte, off int64) (uint32, syscall.Errno) {
	ctx, done := h.m.request(kernel)
	defer done()
	n, err := h.WriteAt(ctx, data, off)
	return uint32(n), h.m.errno(err)
}

// Flush is what a program waits for when it closes the file. A large file takes long, and
// when the program is killed meanwhile it shall be in the tree, so no time is set.
func (h *handle) Flush(context.Context) syscall.Errno { return h.m.errno(h.Handle.Flush(h.m.life)) }

// Release ends the handle: nobody waits for it.
func (h *handle) Release(context.Context) syscall.Errno { return h.m.errno(h.Close(h.m.life)) }

// meanings are the errors that have a number. The first that fits counts.
var meanings = []struct {
	err   error
	errno syscall.Errno
}{
	{iofs.ErrNotExist, syscall.ENOENT},
	{iofs.ErrExist, syscall.EEXIST},
	{node.ErrIsFolder, syscall.EISDIR},
	{node.ErrNotFolder, syscall.ENOTDIR},
	{node.ErrNotEmpty, syscall.ENOTEMPTY},
	{treefs.ErrReadOnly, syscall.EROFS},
	{treefs.ErrTooLong, syscall.ENAMETOOLONG},
	{treefs.ErrTooLarge, syscall.EFBIG},
	{treefs.ErrTooMany, syscall.ENFILE},
	{storage.ErrFull, syscall.ENOSPC},
	{syscall.ENOSPC, syscall.ENOSPC},
	{node.ErrInput, syscall.EINVAL},
	{context.DeadlineExceeded, syscall.EIO},
	{context.Canceled, syscall.EINTR},
}

// errno is the number of an error. What has none of its own is EIO, and logged: nobody
// would learn what it was.
func (m *mounted) errno(err error) syscall.Errno {
	if err == nil {
		return fs.OK
	}
	for _, one := range meanings {
		if errors.Is(err, one.err) {
			if one.errno == syscall.EIO {
				break
			}
			return one.errno
		}
	}
	m.log.Warn("a file could not be accessed", "error", err)
	return syscall.EIO
}

// These are what the kernel asks for, checked here since go-fuse finds out by name.
var (
	_ interface {
		fs.NodeLookuper
		fs.NodeGetattrer
		fs.NodeSetattrer
		fs.NodeReaddirer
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
		fs.NodeFsyncer
	} = (*entry)(nil)
	_ interface {
		fs.FileReader
		fs.FileWriter
		fs.FileFlusher
		fs.FileReleaser
	} = (*handle)(nil)
)
