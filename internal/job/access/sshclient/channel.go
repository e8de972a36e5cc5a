package sshclient

import (
	"errors"
	"io"
	"sync"

	"golang.org/x/crypto/ssh"
)

// copyBuffer is the size of one read in Join: two SSH packets.
const copyBuffer = 64 << 10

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

func (c *Channel) Write(p []byte) (int, error) {
	n, err := c.ssh.Write(p)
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
	defer closeBoth()
	relay := func(dst, src io.ReadWriteCloser, copied chan<- struct{}, reverseCopied <-chan struct{}) {
		usable := copyUntilEOF(dst, src)
		close(copied)
		if !usable || abandoned(src, reverseCopied) {
			closeBoth()
		}
	}
	aCopied, bCopied := make(chan struct{}), make(chan struct{})
	var reverse sync.WaitGroup
	reverse.Go(func() { relay(a, b, bCopied, aCopied) })
	relay(b, a, aCopied, bCopied)
	reverse.Wait()
}

// copyUntilEOF carries one direction, and reports whether the other can go on.
func copyUntilEOF(dst io.Writer, src io.Reader) bool {
	buffer := make([]byte, copyBuffer)
	for {
		n, err := src.Read(buffer)
		if n > 0 {
			if _, err := dst.Write(buffer[:n]); err != nil {
				return true // dst may have sent a reply before it stopped reading
			}
		}
		if err == nil {
			continue
		}
		half, canHalfClose := dst.(interface{ CloseWrite() error })
		if !errors.Is(err, io.EOF) || !canHalfClose {
			return false
		}
		_ = half.CloseWrite() // if dst is broken, reading it fails too
		return true
	}
}

// abandoned waits until an end is done or the copy to it has finished, and reports which.
func abandoned(end io.Writer, copied <-chan struct{}) bool {
	watched, ok := end.(interface{ Done() <-chan struct{} })
	if !ok {
		return false
	}
	select {
	case <-watched.Done():
		return true
	case <-copied:
		return false
	}
}
