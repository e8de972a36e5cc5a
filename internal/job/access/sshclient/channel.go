package sshclient

import (
	"errors"
	"io"
	"sync"

	"golang.org/x/crypto/ssh"
)

const (
	// The buffer of a copy grows while reads fill it, so that only a busy connection takes much memory.
	minBuffer = 8 << 10
	maxBuffer = 256 << 10
	// maxPayload keeps a packet within Go's largest class of small objects. The receiver allocates each.
	maxPayload = 32<<10 - 64
)

// Channel is one end of a forwarded connection. Each has its own window, so one that is not read
// delays no other.
type Channel struct {
	ssh     ssh.Channel
	done    chan struct{}
	release func() // called by every Close
}

// NewChannel takes over an SSH channel and its requests.
func NewChannel(channel ssh.Channel, requests <-chan *ssh.Request) *Channel {
	c := &Channel{ssh: channel, done: make(chan struct{}), release: func() {}}
	go func() { // exits when the channel is closed
		defer close(c.done)
		ssh.DiscardRequests(requests)
	}()
	return c
}

// Read returns all bytes that have arrived, even after the SSH connection has ended.
func (c *Channel) Read(p []byte) (int, error) {
	n, err := c.ssh.Read(p)
	if n > 0 {
		return n, nil // any error is from granting the other end a larger window
	}
	return 0, err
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
func (c *Channel) CloseWrite() error { return c.ssh.CloseWrite() }

// Close closes both directions. The bytes that were written are still delivered.
func (c *Channel) Close() error {
	defer c.release()
	if err := c.ssh.Close(); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// Done returns a channel that is closed when the other end accepts no more bytes. Some may remain to be read.
func (c *Channel) Done() <-chan struct{} { return c.done }

// Join copies bytes both ways until both directions have ended, and closes both ends.
//
// The end of one direction is passed on with CloseWrite, or with Close if there is no such method.
// An end with the method Done is given up once it is done and has been read completely.
func Join(a, b io.ReadWriteCloser) {
	closeBoth := sync.OnceFunc(func() {
		_ = a.Close()
		_ = b.Close()
	})
	var workers sync.WaitGroup
	defer workers.Wait()
	relay := func(dst, src io.ReadWriteCloser, copied chan<- struct{}, reverseCopied <-chan struct{}) {
		readErr, writeErr := copyAll(dst, src)
		half, canHalfClose := dst.(interface{ CloseWrite() error })
		switch {
		case writeErr != nil:
			// What dst has sent must still arrive, and src may read no more until it has finished writing.
			close(copied)
			workers.Go(func() { _, _ = io.Copy(io.Discard, src) })
			<-reverseCopied
		case errors.Is(readErr, io.EOF) && canHalfClose:
			_ = half.CloseWrite() // if dst is broken, reading it fails too
			close(copied)
			awaitEither(doneOf(src), reverseCopied)
		default:
			close(copied)
		}
		closeBoth()
	}
	aCopied, bCopied := make(chan struct{}), make(chan struct{})
	workers.Go(func() { relay(a, b, bCopied, aCopied) })
	relay(b, a, aCopied, bCopied)
}

// copyAll copies until reading or writing fails.
func copyAll(dst io.Writer, src io.Reader) (readErr, writeErr error) {
	buffer := make([]byte, minBuffer)
	for readErr == nil && writeErr == nil {
		var n int
		if n, readErr = src.Read(buffer); n > 0 {
			_, writeErr = dst.Write(buffer[:n])
		}
		if n == len(buffer) && n < maxBuffer {
			buffer = make([]byte, 2*n)
		}
	}
	return readErr, writeErr
}

// doneOf returns nil for an end without the method Done.
func doneOf(end io.Reader) <-chan struct{} {
	if watched, ok := end.(interface{ Done() <-chan struct{} }); ok {
		return watched.Done()
	}
	return nil
}

func awaitEither(a, b <-chan struct{}) {
	select {
	case <-a:
	case <-b:
	}
}
