package task

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// upload writes a new file to the store. A small file is buffered and becomes one block at the end.
// A larger one is streamed to the store. The caller must call result or abort.
type upload struct {
	ctx  context.Context // the task's context, stored because Write takes none
	put  *inlinePutter
	held []byte // buffered until it exceeds protocol.MaxInline

	pipe *io.PipeWriter
	done chan struct{} // closed once the fields below are set
	root protocol.CID
	size int64
	err  error
}

func (u *upload) Write(p []byte) (int, error) {
	if u.pipe == nil && len(u.held)+len(p) <= protocol.MaxInline {
		u.held = append(u.held, p...)
		return len(p), nil
	}
	if u.pipe == nil {
		u.begin()
	}
	return u.pipe.Write(p)
}

func (u *upload) begin() {
	r, w := io.Pipe()
	u.pipe = w
	u.done = make(chan struct{})
	go func() {
		defer close(u.done)
		u.root, u.size, u.err = storage.Write(u.ctx, u.put, io.MultiReader(bytes.NewReader(u.held), r))
		u.err = wrapStoreError(u.err)
		_ = r.CloseWithError(u.err) // always returns nil
	}()
}

// result completes the file and returns its CID and size. It leaves a small file for the caller of
// Run to store; see Output.Block.
func (u *upload) result() (protocol.CID, int64, error) {
	if u.pipe == nil {
		return u.put.inline(u.held), int64(len(u.held)), nil
	}
	_ = u.pipe.Close() // always returns nil
	<-u.done
	return u.root, u.size, u.err
}

func wrapStoreError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("storing the output: %w", err)
}

// abort cancels an unfinished upload and waits for it.
func (u *upload) abort() {
	if u.pipe != nil {
		_ = u.pipe.CloseWithError(context.Canceled) // always returns nil
		<-u.done
	}
}
