package sshclient

import (
	"errors"
	"io"
	"sync/atomic"

	"golang.org/x/crypto/ssh"
)

// maxPayload keeps a packet within Go's largest class of small objects. The receiver allocates each.
const maxPayload = 32<<10 - 64

// Package ssh returns io.EOF for a lost connection too, so the ends confirm a complete stream with channel
// requests. Other SSH clients ignore these, and send none.
const (
	requestConfirms = "confirms@meshnode" // the client's first message: it will send requestComplete
	requestComplete = "complete@meshnode" // precedes the end of a complete stream
)

// ErrCut reports that a forwarded connection was lost or reset before the end of its data.
var ErrCut = errors.New("the forwarded connection was cut off")

// Channel is one end of a forwarded connection. Each has its own window, so one that is not read
// delays no other.
type Channel struct {
	ssh     ssh.Channel
	done    chan struct{}
	release func() // called by every Close

	catchUp  chan chan struct{} // serveRequests closes these when it has handled all requests that have arrived
	confirms atomic.Bool        // the other end sends requestComplete
	complete atomic.Bool        // it has done so
}

// NewChannel takes over an SSH channel and its requests.
func NewChannel(channel ssh.Channel, requests <-chan *ssh.Request) *Channel {
	c := &Channel{ssh: channel, done: make(chan struct{}), release: func() {}, catchUp: make(chan chan struct{})}
	go c.serveRequests(requests)
	return c
}

// newClientChannel is like NewChannel, for a channel to a node's server, which always confirms.
func newClientChannel(channel ssh.Channel, requests <-chan *ssh.Request) *Channel {
	c := NewChannel(channel, requests)
	c.confirms.Store(true)
	_, _ = channel.SendRequest(requestConfirms, false, nil) // Read reports a broken channel
	return c
}

// serveRequests returns when the channel is closed.
func (c *Channel) serveRequests(requests <-chan *ssh.Request) {
	defer close(c.done)
	for {
		select {
		case request, ok := <-requests:
			if !ok {
				return
			}
			c.handle(request)
		case caughtUp := <-c.catchUp:
			for range len(requests) {
				c.handle(<-requests)
			}
			close(caughtUp)
		}
	}
}

func (c *Channel) handle(request *ssh.Request) {
	switch request.Type {
	case requestConfirms:
		c.confirms.Store(true)
	case requestComplete:
		c.complete.Store(true)
	}
	_ = request.Reply(false, nil) // only if a reply is wanted
}

// Read returns all bytes that have arrived, even after the SSH connection has ended. It then returns io.EOF
// if the other end has called CloseWrite, and ErrCut otherwise.
func (c *Channel) Read(p []byte) (int, error) {
	n, err := c.ssh.Read(p)
	if n > 0 {
		return n, nil // any error is from granting the other end a larger window
	}
	if errors.Is(err, io.EOF) && c.wasCut() {
		return 0, ErrCut
	}
	return 0, err
}

// wasCut must follow the end of the data. Package ssh has queued all earlier requests by then.
func (c *Channel) wasCut() bool {
	caughtUp := make(chan struct{})
	select {
	case c.catchUp <- caughtUp:
		<-caughtUp
	case <-c.done:
	}
	return c.confirms.Load() && !c.complete.Load()
}

func (c *Channel) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var written int
		written, err = c.ssh.Write(p[n:min(len(p), n+maxPayload)])
		n += written
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrClosedPipe
	}
	return n, err
}

// CloseWrite makes the other end read io.EOF.
func (c *Channel) CloseWrite() error {
	if _, err := c.ssh.SendRequest(requestComplete, false, nil); err != nil {
		return err
	}
	return c.ssh.CloseWrite()
}

// Close closes both directions. The bytes that were written are still delivered. Without an earlier
// CloseWrite, the other end then reads ErrCut.
func (c *Channel) Close() error {
	defer c.release()
	if err := c.ssh.Close(); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// Done returns a channel that is closed when the other end accepts no more bytes. Some may remain to be read.
func (c *Channel) Done() <-chan struct{} { return c.done }
