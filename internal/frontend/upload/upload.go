// Package upload streams a job's bundle and its file set into the store of the submitting node, which may be in
// this process or behind a socket.
//
// The node keeps an upload until its context is done. No type here is safe for concurrent use.
package upload

import (
	"cmp"
	"context"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/protocol"
)

// StoreFunc stores what it reads from r, and keeps that until release is called.
type StoreFunc func(ctx context.Context, r io.Reader) (root protocol.CID, release func(), err error)

// transfer is a call of a StoreFunc that reads what is written to body.
type transfer struct {
	body     *io.PipeWriter
	cancel   context.CancelFunc
	stored   chan struct{} // closed once root and err are set
	released chan struct{} // closed once the node keeps nothing
	root     protocol.CID
	err      error
}

func start(ctx context.Context, store StoreFunc) *transfer {
	ctx, cancel := context.WithCancel(ctx)
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { r.CloseWithError(context.Cause(ctx)) }) // ends both a read and a write
	t := &transfer{body: w, cancel: cancel, stored: make(chan struct{}), released: make(chan struct{})}
	go func() {
		defer close(t.released)
		var release func()
		t.root, release, t.err = store(ctx, r)
		r.CloseWithError(t.err)
		close(t.stored)
		if t.err == nil {
			<-ctx.Done()
			release()
		}
	}()
	return t
}

// Write implements io.Writer. If the node has stopped reading, it returns the reason.
func (t *transfer) Write(p []byte) (int, error) {
	n, err := t.body.Write(p)
	if err == io.ErrClosedPipe { // the pipe does not wrap it
		<-t.stored
		err = cmp.Or(t.err, err)
	}
	return n, err
}

// finish ends the body, and waits until it is stored.
func (t *transfer) finish() (protocol.CID, error) {
	_ = t.body.Close() // never fails
	<-t.stored
	return t.root, t.err
}

// Close releases what was stored. It may be called twice, and from any goroutine.
func (t *transfer) Close() error {
	t.cancel()
	<-t.released
	return nil
}

// NewBundle starts a bundle. Report may be nil. It is called from the bundle's methods, with a total of 0.
func NewBundle(ctx context.Context, store StoreFunc, report api.Progress) bundlefile.Writer {
	t := start(ctx, store)
	counted := &stream.Counter{W: t}
	w := stream.Func(func(p []byte) (int, error) {
		n, err := counted.Write(p)
		if report != nil {
			report(counted.N, 0)
		}
		return n, err
	})
	return bundle{bundlefile.NewEncoder(w), t}
}

type bundle struct {
	*bundlefile.Encoder
	*transfer
}

func (b bundle) Finish() (string, error) {
	if err := b.Flush(); err != nil {
		return "", err
	}
	root, err := b.finish()
	return root.String(), err
}
