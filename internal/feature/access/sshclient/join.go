package sshclient

import (
	"errors"
	"io"
	"sync"
)

// The buffer of a copy grows while reads fill it, so that only a busy connection takes much memory.
const (
	minBuffer = 8 << 10
	maxBuffer = 256 << 10
)

// Join copies bytes both ways until both directions have ended, and closes both ends.
//
// The end of one direction is passed on with CloseWrite, or with Close if there is no such method.
// A failure to read is passed on with Reset.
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
		case errors.Is(readErr, io.EOF):
			close(copied)
		default:
			Reset(dst) // before the other direction can close it
			close(copied)
		}
		closeBoth()
	}
	aCopied, bCopied := make(chan struct{}), make(chan struct{})
	workers.Go(func() { relay(a, b, bCopied, aCopied) })
	relay(b, a, aCopied, bCopied)
}

// Reset closes a connection so that its other end reads an error instead of the end of the data. That
// works for a Channel, the result of WithDeadlines, and a TCP connection with the method SetLinger.
func Reset(conn io.Closer) {
	switch conn := conn.(type) {
	case *duplex:
		conn.outCut.Store(true)
	case interface{ SetLinger(seconds int) error }:
		_ = conn.SetLinger(0) // it fails only for a closed connection
	}
	_ = conn.Close()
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
