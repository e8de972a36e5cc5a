package rpc

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// The kinds of frames on a shared stream.
const (
	// kindRequest carries a whole request. The IDs of a stream's requests increase from 1.
	kindRequest = 'q'
	// kindPart carries a part of an answer, and kindAnswer the rest or all of it.
	kindPart   = 'p'
	kindAnswer = 'a'
	// kindAbort ends a call without an answer. Either side may send it.
	kindAbort = 'x'
	// kindEnd promises that the responder serves no request with a higher ID.
	kindEnd = 'e'
)

const (
	// headerSize is the size of a frame's kind, ID and length.
	headerSize = 1 + 8 + 2
	// maxPart is the most data that this node puts into a frame. A longer request gets a stream of
	// its own, and a longer answer is split.
	maxPart = 16 << 10
	// maxBatch is the size at which a write takes no more queued frames.
	maxBatch = 32 << 10
	// batchTimeout bounds one write. It is longer than writeTimeout, because all calls on the
	// stream fail when it passes.
	batchTimeout = 30 * time.Second
)

// errBadFrame reports a frame that no honest peer sends. It ends the stream.
var errBadFrame = errors.New("invalid frame on an RPC stream")

// frame is the unit of a shared stream. Its length has 16 bits, which bounds what a peer can make
// this node allocate.
type frame struct {
	kind byte
	id   uint64 // of the call
	data []byte
}

func (f frame) writeTo(b *bytes.Buffer) {
	var header [headerSize]byte
	header[0] = f.kind
	binary.BigEndian.PutUint64(header[1:], f.id)
	binary.BigEndian.PutUint16(header[9:], uint16(len(f.data)))
	b.Write(header[:])
	b.Write(f.data)
}

// readFrame reads the next frame. It leaves the kind for the caller to check.
func readFrame(in *bufio.Reader) (frame, error) {
	header, err := in.Peek(headerSize)
	if err != nil {
		return frame{}, err
	}
	f := frame{
		kind: header[0],
		id:   binary.BigEndian.Uint64(header[1:]),
		data: make([]byte, binary.BigEndian.Uint16(header[9:])),
	}
	_, _ = in.Discard(headerSize)
	if _, err := io.ReadFull(in, f.data); err != nil {
		return frame{}, fmt.Errorf("reading a frame: %w", err)
	}
	return f, nil
}

// batches holds write buffers, so that a stream has one only while it writes.
var batches = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// frameWriter writes the frames of one end of a shared stream. Each write has the queued frames, in
// their order, and at most one part of a large answer. Its users bound the queue.
type frameWriter struct {
	wake  chan struct{}
	parts chan frame // unbuffered, so that large answers take turns

	mu       sync.Mutex
	queue    []frame
	finished bool
}

func newFrameWriter() *frameWriter {
	return &frameWriter{wake: make(chan struct{}, 1), parts: make(chan frame)}
}

// send queues a frame and never blocks.
func (w *frameWriter) send(f frame) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = append(w.queue, f)
	lifetime.Signal(w.wake)
}

// sendPart waits until a write has taken f. It returns false if ctx is done first.
func (w *frameWriter) sendPart(ctx context.Context, f frame) bool {
	select {
	case w.parts <- f:
		return true
	case <-ctx.Done():
		return false
	}
}

// withdraw removes a call's frame from the queue. If it returns true, no byte of it was written.
func (w *frameWriter) withdraw(id uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := len(w.queue)
	w.queue = slices.DeleteFunc(w.queue, func(f frame) bool { return f.id == id })
	return len(w.queue) < before
}

// backlog returns the number of queued frames.
func (w *frameWriter) backlog() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.queue)
}

// finish makes run return nil once the queue is written.
func (w *frameWriter) finish() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finished = true
	lifetime.Signal(w.wake)
}

// run writes frames to s until it has finished, a write fails or ctx is done.
func (w *frameWriter) run(ctx context.Context, s network.MuxedStream) error {
	for {
		var part frame
		select {
		case <-w.wake:
			runtime.Gosched() // goroutines that are ready to run add their frames to this write
		case part = <-w.parts:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if last, err := w.write(s, part); last || err != nil {
			return err
		}
	}
}

// write writes a batch from the queue, followed by part unless that is zero.
func (w *frameWriter) write(s network.MuxedStream, part frame) (last bool, err error) {
	batch := batches.Get().(*bytes.Buffer)
	defer batches.Put(batch)
	batch.Reset()
	last = w.take(batch)
	if part.kind != 0 {
		part.writeTo(batch)
	}
	if batch.Len() == 0 {
		return last, nil
	}
	_ = s.SetWriteDeadline(time.Now().Add(batchTimeout))
	_, err = s.Write(batch.Bytes())
	return last, err
}

// take moves frames from the queue to batch, and reports whether they are the last of the stream.
func (w *frameWriter) take(batch *bytes.Buffer) (last bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for n < len(w.queue) && batch.Len() < maxBatch {
		w.queue[n].writeTo(batch)
		n++
	}
	w.queue = slices.Delete(w.queue, 0, n)
	if len(w.queue) > 0 {
		lifetime.Signal(w.wake)
		return false
	}
	return w.finished
}
