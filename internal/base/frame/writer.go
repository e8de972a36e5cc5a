package frame

import (
	"io"
	"sync"
)

// maxQueued is the number of bytes at which Queue writes. A pipe holds as many by default.
const maxQueued = 64 << 10

// Writer writes frames on its caller's goroutine, and does not retain their payloads. After a write
// has failed, all calls return its error.
type Writer struct {
	mu  sync.Mutex // guards all below
	w   io.Writer
	buf []byte // frames that are not written yet
	err error
}

// NewWriter returns a Writer that writes to w.
func NewWriter(w io.Writer) *Writer { return &Writer{w: w} }

// Send writes any queued frames and then this one, with a single Write.
func (w *Writer) Send(k Kind, payload []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.buf = Append(w.buf, k, payload)
	return w.writeFrom(0)
}

// Queue keeps a small frame for the next call of Send or Flush, which saves waking the receiver.
func (w *Writer) Queue(k Kind, payload []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.buf = Append(w.buf, k, payload)
	return w.writeFrom(maxQueued)
}

// Flush writes any queued frames.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writeFrom(1)
}

// writeFrom writes the queued frames if they have at least size bytes.
func (w *Writer) writeFrom(size int) error {
	if len(w.buf) >= size {
		if w.err == nil {
			_, w.err = w.w.Write(w.buf)
		}
		w.buf = w.buf[:0]
	}
	return w.err
}
