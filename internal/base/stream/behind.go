package stream

import "io"

// WriteBehind is a buffered writer that passes each full buffer on in the background, while its caller
// fills the next one. The producer and the consumer of a stream thus run on different cores.
//
// It makes one write at a time. The error of that write is returned when the next buffer is full or by
// Flush, and so at a position in the stream that does not depend on timing. The caller must call Flush,
// even after an error.
type WriteBehind struct {
	w       io.Writer
	size    int
	filling []byte     // grows on demand, since most streams are short
	writing []byte     // belongs to the goroutine until pending has been received
	pending chan error // nil if no write is in progress
	err     error      // sticky
}

// NewWriteBehind returns a writer with two buffers of the given size.
func NewWriteBehind(w io.Writer, size int) *WriteBehind { return &WriteBehind{w: w, size: size} }

// Write implements io.Writer.
func (b *WriteBehind) Write(p []byte) (written int, err error) {
	for written < len(p) && b.err == nil {
		n := min(len(p)-written, b.size-len(b.filling))
		b.filling = append(b.filling, p[written:written+n]...)
		written += n
		if len(b.filling) == b.size && b.wait() == nil {
			b.start()
		}
	}
	return written, b.err
}

// start begins to write the full buffer. No write may be in progress.
func (b *WriteBehind) start() {
	full, done := b.filling, make(chan error, 1)
	b.filling = b.writing[:0]
	b.writing = full
	b.pending = done
	go func() {
		_, err := b.w.Write(full)
		done <- err
	}()
}

// wait returns when no write is in progress.
func (b *WriteBehind) wait() error {
	if b.pending != nil {
		b.err = <-b.pending
		b.pending = nil
	}
	return b.err
}

// Flush writes what is buffered. When it returns, the underlying writer is not in use.
func (b *WriteBehind) Flush() error {
	if b.wait() == nil && len(b.filling) > 0 {
		_, b.err = b.w.Write(b.filling)
		b.filling = b.filling[:0]
	}
	return b.err
}
