package balance

import (
	"bufio"
	"errors"
	"io"
	"sync/atomic"
	"time"
)

// watchAfter keeps the cost of watching off quick requests.
const watchAfter = 100 * time.Millisecond

// hangup tells a replica that the client of a slow request has closed its connection, so that the replica can
// stop working on it. Its methods are for the proxy's goroutine.
type hangup struct {
	client *bufio.Reader // belongs to peek while armed

	timer   *time.Timer
	armed   bool // peek is due or has started, and wait has not seen it end
	peeked  chan struct{}
	replica atomic.Pointer[Conn] // nil outside an exchange, and once it has been told
	current *Conn                // what watch has stored there
}

// watch starts to watch for one exchange, whose request has been read completely.
func (h *hangup) watch(replica Conn) {
	h.current = &replica
	h.replica.Store(h.current)
	switch {
	case h.timer == nil:
		h.peeked = make(chan struct{}, 1)
		h.timer = time.AfterFunc(watchAfter, h.peek)
	case !h.armed:
		h.timer.Reset(watchAfter)
	}
	h.armed = true
}

func (h *hangup) peek() {
	_, err := h.client.Peek(1)
	var replica *Conn
	if err != nil {
		replica = h.replica.Swap(nil)
	}
	h.peeked <- struct{}{}
	switch {
	case replica == nil:
	case errors.Is(err, io.EOF): // the client may still be reading
		_ = (*replica).CloseWrite()
	default:
		_ = (*replica).Close()
	}
}

// stop ends an exchange, and reports whether a hangup was passed on to its replica.
func (h *hangup) stop() bool {
	if h.current == nil {
		return false
	}
	h.current = nil
	if h.timer.Stop() {
		h.armed = false
	}
	return h.replica.Swap(nil) == nil
}

// wait returns when the proxy may read from the client again.
func (h *hangup) wait() {
	if h.armed {
		<-h.peeked
		h.armed = false
	}
}
