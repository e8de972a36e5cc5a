package tcphost

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/sec"
)

// recordConn stands in for TLS: it writes records separately, and an alert when it is closed.
type recordConn struct {
	sec.SecureConn
	raw net.Conn
}

func (c recordConn) Write(p []byte) (int, error) {
	for record := range slices.Chunk(p, recordSize) {
		if _, err := c.raw.Write(record); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (c recordConn) Close() error {
	_, err := c.raw.Write([]byte("bye"))
	return errors.Join(err, c.raw.Close())
}

func coalescedPipe(t *testing.T) (near sec.SecureConn, far net.Conn) {
	raw, far := net.Pipe()
	near, err := Coalesce(raw, func(c net.Conn) (sec.SecureConn, error) { return recordConn{raw: c}, nil })
	if err != nil {
		t.Fatal(err)
	}
	return near, far
}

func TestCoalesceWritesOnce(t *testing.T) {
	near, far := coalescedPipe(t)
	messages := [][]byte{bytes.Repeat([]byte("abc"), 2*recordSize), []byte("small"), bytes.Repeat([]byte("d"), recordSize+1)}
	go func() {
		for _, m := range messages {
			if n, err := near.Write(m); n != len(m) || err != nil {
				t.Errorf("wrote %d of %d bytes: %v", n, len(m), err)
			}
		}
		near.Close()
	}()
	buf := make([]byte, 1<<20)
	for _, want := range append(slices.Clone(messages), []byte("bye")) { // a pipe's Read returns one Write
		if n, err := far.Read(buf); err != nil || !bytes.Equal(buf[:n], want) {
			t.Fatalf("read %d bytes, %v; want %d", n, err, len(want))
		}
	}
}

func TestCloseInterruptsCoalescedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, _ := coalescedPipe(t)
		failed := make(chan error)
		go func() {
			_, err := near.Write(make([]byte, 2*recordSize))
			failed <- err
		}()
		synctest.Wait()
		if err := near.Close(); err != nil {
			t.Fatal(err)
		}
		if err := <-failed; !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("the interrupted write returned %v", err)
		}
	})
}
