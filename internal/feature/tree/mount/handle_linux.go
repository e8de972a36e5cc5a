package mount

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
)

// handle is an open file description.
type handle struct {
	*treefs.Handle
	e *entry

	createdIn *entry // the directory, if this handle created the file
	announce  sync.Once
}

var _ interface {
	fs.FileReader
	fs.FileWriter
	fs.FileFlusher
	fs.FileFsyncer
	fs.FileReleaser
	fs.FileGetlker
	fs.FileSetlker
	fs.FileSetlkwer
} = (*handle)(nil)

func (h *handle) Read(kernel context.Context, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	ctx, done := h.e.m.request(kernel)
	defer done()
	n, err := h.ReadAt(ctx, dest, off)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, h.e.m.errno(err)
	}
	return fuse.ReadResultData(dest[:n]), fs.OK
}

func (h *handle) Write(kernel context.Context, data []byte, off int64) (uint32, syscall.Errno) {
	ctx, done := h.e.m.request(kernel)
	defer done()
	n, err := h.WriteAt(ctx, data, off)
	isWriteBack := threadOf(kernel) == noThread
	if err != nil && isWriteBack && h.e.m.failTask != nil {
		h.e.m.failTask(fmt.Errorf("saving the mapped file %s: %w", h.Stat().Path, err))
	}
	return uint32(n), h.e.m.errno(err)
}

// Flush serves close(2). It has no time limit and ignores interrupts: a large file takes long to
// save, and must be saved even if the program is killed meanwhile.
func (h *handle) Flush(context.Context) syscall.Errno {
	err := h.Handle.Flush(h.e.m.life)
	if err == nil && h.createdIn != nil {
		// The tree updates the directory's time only now, when the file is first saved.
		h.announce.Do(h.createdIn.dropAttributes)
	}
	return h.e.m.errno(err)
}

func (h *handle) Fsync(context.Context, uint32) syscall.Errno {
	return h.e.m.errno(h.Sync(h.e.m.life))
}

// Release ends the handle and its flock. No process waits for the result.
func (h *handle) Release(context.Context) syscall.Errno {
	h.e.detach(h)
	return h.e.m.errno(h.Close(h.e.m.life))
}
