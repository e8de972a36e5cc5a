package sshclient

import (
	"bytes"
	"io"
	"sync"
)

const (
	// maxReadAhead exceeds one packet for each channel that a task may have, which is how much can be
	// queued in front of a write.
	maxReadAhead = 256 << 20
	// keptReadAhead is the largest buffer that is kept while it is empty.
	keptReadAhead = 8 << 20
)

// readAhead keeps reading a stream while its user does not.
//
// The read loop of package ssh writes when it learns that a channel was closed. If both ends did that while
// both directions were full, neither would ever read again. The channels' windows still bound the bytes in flight.
type readAhead struct {
	io.ReadWriteCloser

	mu      sync.Mutex
	changed sync.Cond
	unread  bytes.Buffer
	err     error // returned after unread
}

func newReadAhead(stream io.ReadWriteCloser) *readAhead {
	r := &readAhead{ReadWriteCloser: stream}
	r.changed.L = &r.mu
	return r
}

// fill returns when the stream has ended or r is closed.
func (r *readAhead) fill() {
	buffer := make([]byte, maxBuffer)
	for more := true; more; {
		n, err := r.ReadWriteCloser.Read(buffer)
		more = r.add(buffer[:n], err)
	}
}

// add records the result of a read, and reports whether more may follow.
func (r *readAhead) add(p []byte, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unread.Write(p)
	if r.err == nil {
		r.err = err
	}
	r.changed.Broadcast()
	for r.unread.Len() > maxReadAhead && r.err == nil {
		r.changed.Wait()
	}
	return r.err == nil
}

func (r *readAhead) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.unread.Len() == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.changed.Wait()
	}
	n, _ := r.unread.Read(p) // it is not empty
	if r.unread.Len() == 0 && r.unread.Cap() > keptReadAhead {
		r.unread = bytes.Buffer{}
	}
	r.changed.Broadcast()
	return n, nil
}

func (r *readAhead) Close() error {
	r.add(nil, io.ErrClosedPipe)
	return r.ReadWriteCloser.Close()
}
