package task

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// upload is a writer into a new file of the store. What is small is one block, and is
// stored at its end; storing more begins at once.
type upload struct {
	ctx  context.Context // of the task; io.Writer has no room for one
	put  *keeper
	held []byte // until there is too much for one small block

	pipe *io.PipeWriter
	done chan struct{} // closed once the following are set
	root protocol.CID
	size int64
	err  error
}

// newUpload returns an upload, which finish or abort must end.
func (t *running) newUpload(ctx context.Context) *upload { return &upload{ctx: ctx, put: t.put} }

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
	u.pipe, u.done = w, make(chan struct{})
	go func() {
		defer close(u.done)
		u.root, u.size, u.err = storage.Write(u.ctx, u.put, io.MultiReader(bytes.NewReader(u.held), r))
		u.err = storing(u.err)
		_ = r.CloseWithError(u.err) // it always returns nil
	}()
}

// finish ends the file and says what it became.
func (u *upload) finish() (protocol.CID, int64, error) {
	if u.pipe == nil {
		root, err := storage.AddBlock(u.ctx, u.put, protocol.CodecRaw, u.held)
		return root, int64(len(u.held)), storing(err)
	}
	_ = u.pipe.Close() // it always returns nil
	<-u.done
	return u.root, u.size, u.err
}

// result is finish that leaves a small file to who runs the task: see Output.Block.
func (u *upload) result() (protocol.CID, int64, error) {
	if u.pipe == nil {
		return u.put.leave(u.held), int64(len(u.held)), nil
	}
	return u.finish()
}

// stored is a writer into the store, and says so when that fails.
type stored struct{ io.Writer }

func (s stored) Write(p []byte) (int, error) {
	n, err := s.Writer.Write(p)
	return n, storing(err)
}

func storing(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("storing the output: %w", err)
}

// abort ends what has not been finished, and waits for it.
func (u *upload) abort() {
	if u.pipe != nil {
		_ = u.pipe.CloseWithError(context.Canceled) // it always returns nil
		<-u.done
	}
}
