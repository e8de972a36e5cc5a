package frame

import (
	"errors"
	"io"
	"sync"
)

// maxBuffered is the number of buffered bytes above which Outbox.Send blocks.
const maxBuffered = 4 << 20

// Outbox buffers frames and writes them in batches when they arrive faster than the writer accepts
// them. It is safe for concurrent use.
type Outbox struct {
	mu     sync.Mutex // guards all below
	change *sync.Cond
	buf    []byte
	err    error // the write error, or errClosed
	busy   bool  // a write is in progress
}

var errClosed = errors.New("closed")

// NewOutbox returns an empty Outbox. Nothing is written until Run is called.
func NewOutbox() *Outbox {
	o := &Outbox{}
	o.change = sync.NewCond(&o.mu)
	return o
}

// Run writes frames to w until a write fails or Close is called, and returns the error.
func (o *Outbox) Run(w io.Writer) error {
	var spare []byte
	o.mu.Lock()
	defer o.mu.Unlock()
	for {
		for len(o.buf) == 0 && o.err == nil {
			o.change.Wait()
		}
		if o.err != nil {
			return o.err
		}
		out := o.buf
		o.buf, o.busy = spare[:0], true
		o.mu.Unlock()
		_, err := w.Write(out)
		o.mu.Lock()
		if spare = out; cap(spare) > maxBuffered {
			spare = nil // do not keep the buffer of one large frame
		}
		o.busy = false
		if err != nil && o.err == nil {
			o.err = err
		}
		o.change.Broadcast()
	}
}

// Close stops Run and unblocks all senders.
func (o *Outbox) Close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.err = errClosed
	}
	o.change.Broadcast()
}

// Send queues a frame whose payload is the concatenation of parts. It blocks while the buffer is
// full.
func (o *Outbox) Send(k Kind, parts ...[]byte) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.buf) > maxBuffered && o.err == nil {
		o.change.Wait()
	}
	return o.add(k, parts)
}

// Post is like Send but never blocks. The caller must bound what it posts.
func (o *Outbox) Post(k Kind, parts ...[]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	_ = o.add(k, parts) // the reader reports that the peer is gone
}

// Offer is like Send but drops the frame if the buffer is full.
func (o *Outbox) Offer(k Kind, parts ...[]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.buf) <= maxBuffered {
		_ = o.add(k, parts)
	}
}

func (o *Outbox) add(k Kind, parts [][]byte) error {
	if o.err != nil {
		return o.err
	}
	o.buf = Append(o.buf, k, parts...)
	o.change.Broadcast()
	return nil
}

// Flush waits until all queued frames have been written.
func (o *Outbox) Flush() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for (len(o.buf) > 0 || o.busy) && o.err == nil {
		o.change.Wait()
	}
}
