package resident

import (
	"bufio"
	"context"
	"io"
	"time"

	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/frame"
	"github.com/meshnode/meshnode/protocol"
)

// worker is one run of a resident command. It belongs to one task at a time, or to the idle list.
type worker struct {
	key    string
	stop   context.CancelFunc
	in     io.Writer
	out    *bufio.Reader
	stderr relay
	timer  *time.Timer // the pool's idle timer

	exited chan struct{}
	err    error // why it exited; valid once exited is closed
}

// newWorker returns a worker, and the function that runs its command until it exits.
func newWorker(ctx context.Context, key string) (*worker, func(*subprocess.Pool, Start)) {
	ctx, cancel := context.WithCancel(ctx)
	theirIn, in := io.Pipe()
	out, theirOut := io.Pipe()
	w := &worker{key: key, stop: cancel, in: in, exited: make(chan struct{})}
	w.out = bufio.NewReader(output{w, out})
	w.stderr.synced = make(chan struct{}, 1)
	hangUp := func() { // closing a pipe never fails
		_ = in.Close()
		_ = theirOut.Close()
	}
	return w, func(children *subprocess.Pool, start Start) {
		defer close(w.exited)
		defer cancel()
		defer hangUp()
		defer context.AfterFunc(ctx, hangUp)()
		w.err = start(ctx, children, subprocess.Run{In: wholeFrames{theirIn}, Out: theirOut, Err: &w.stderr, Ended: hangUp})
	}
}

// wholeFrames makes io.Copy move a frame in one write, instead of in pieces of 32 KiB.
type wholeFrames struct{ io.Reader }

func (r wholeFrames) WriteTo(w io.Writer) (int64, error) {
	return io.CopyBuffer(w, r.Reader, make([]byte, frame.HeaderSize+chunkSize))
}

// send writes a frame. The first frame.HeaderSize bytes of the buffer are free for its header.
func (w *worker) send(kind frame.Kind, b []byte) error {
	frame.PutHeader(b, kind)
	if _, err := w.in.Write(b); err != nil {
		return w.failure()
	}
	return nil
}

// output reads a command's output. At its end, it returns the reason instead of io.EOF.
type output struct {
	w *worker
	r io.Reader
}

func (o output) Read(p []byte) (int, error) {
	n, err := o.r.Read(p)
	if err != nil {
		err = o.w.failure()
	}
	return n, err
}

// failure waits for a command whose streams have closed, and returns why it exited.
func (w *worker) failure() error {
	if <-w.exited; w.err != nil {
		return w.err
	}
	return &subprocess.Error{Kind: protocol.FailTrap, Text: "the command exited before it had finished its task"}
}
