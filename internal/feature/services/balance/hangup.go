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
	client *bufio.Reader // belongs to peek while armed, once upload is done
	upload *upload       // of the watched request, or nil; constant while armed

	timer   *time.Timer
	armed   bool // peek is due or has started, and wait has not seen it end
	peeked  chan struct{}
	replica atomic.Pointer[Conn] // nil outside an exchange, and once it has been told
	current *Conn                // what watch has stored there
}

// watch starts to watch for one exchange. The upload may be nil.
func (h *hangup) watch(replica Conn, u *upload) {
	if !h.armed { // otherwise the request is being repeated, and has no upload
		h.upload = u
	}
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

// awaitClient returns when the client has sent more than its request, or has failed.
func (h *hangup) awaitClient() error {
	if h.upload != nil {
		<-h.upload.done
	}
	if err := h.upload.broken(); err != nil {
		return err
	}
	_, err := h.client.Peek(1)
	return err
}

func (h *hangup) peek() {
	err := h.awaitClient()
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
