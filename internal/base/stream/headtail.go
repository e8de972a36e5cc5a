package stream

import (
	"fmt"
	"sync"
)

// HeadTail keeps the beginning and the end of a log, which are the parts that a reader needs most.
type HeadTail struct {
	mu    sync.Mutex
	limit int // total for head and tail
	head  []byte
	tail  []byte // a ring buffer once it is full
	next  int    // the ring's write position
	total int64
}

// NewHeadTail returns a HeadTail that keeps limit bytes.
func NewHeadTail(limit int64) *HeadTail {
	return &HeadTail{limit: int(min(limit, 1<<30))}
}

// Write implements io.Writer and never fails.
func (l *HeadTail) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(p)
	l.total += int64(n)
	if room := (l.limit+1)/2 - len(l.head); room > 0 {
		take := min(room, len(p))
		l.head = append(l.head, p[:take]...)
		p = p[take:]
	}
	size := l.limit / 2
	if len(p) > size {
		p = p[len(p)-size:]
	}
	if room := size - len(l.tail); room > 0 {
		take := min(room, len(p))
		l.tail = append(l.tail, p[:take]...)
		p = p[take:]
	}
	for len(p) > 0 {
		copied := copy(l.tail[l.next:], p)
		p = p[copied:]
		l.next = (l.next + copied) % size
	}
	return n, nil
}

// gapFormat separates the head from the tail.
const gapFormat = "\n... %d bytes left out ...\n"

// Append adds the Bytes of another HeadTail with the same limit, and counts what that one has dropped.
func (l *HeadTail) Append(log []byte) {
	head, tail := (l.limit+1)/2, len(log)-l.limit/2
	var gone int64
	if tail > head { // only a log with a gap exceeds the limit
		if _, err := fmt.Sscanf(string(log[head:tail]), gapFormat, &gone); err == nil {
			_, _ = l.Write(log[:head])
			log = log[tail:]
		}
	}
	_, _ = l.Write(log)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total += gone
}

// Bytes returns the log. If bytes were dropped, a line between head and tail says how many.
func (l *HeadTail) Bytes() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := append([]byte(nil), l.head...)
	if gone := l.total - int64(len(l.head)+len(l.tail)); gone > 0 {
		out = fmt.Appendf(out, gapFormat, gone)
	}
	out = append(out, l.tail[l.next:]...)
	return append(out, l.tail[:l.next]...)
}
