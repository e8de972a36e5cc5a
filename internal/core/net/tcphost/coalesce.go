package tcphost

import (
	"bytes"
	"net"
	"sync"

	"github.com/libp2p/go-libp2p/core/sec"
)

// recordSize is the most plaintext that a TLS record holds.
const recordSize = 16 << 10

// recordBuffers are shared, because most of a node's connections are idle at any time.
var recordBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// Coalesce secures a connection with handshake, and makes each Write on the result take one Write on
// raw. Package tls writes each record by itself, and those system calls cost more than encrypting.
// If raw is a socket, Coalesce also limits the unsent data in its buffer.
//
// A Write is buffered whole, so the caller must bound its size, as a stream multiplexer does.
func Coalesce(raw net.Conn, handshake func(net.Conn) (sec.SecureConn, error)) (sec.SecureConn, error) {
	below := &corkedConn{Conn: limitUnsent(raw)}
	conn, err := handshake(below)
	if err != nil {
		return nil, err
	}
	return &coalescingConn{SecureConn: conn, below: below}, nil
}

// coalescingConn is the connection above TLS.
type coalescingConn struct {
	sec.SecureConn
	below   *corkedConn
	writing sync.Mutex
}

func (c *coalescingConn) Write(p []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if len(p) <= recordSize {
		return c.SecureConn.Write(p)
	}
	c.below.cork()
	n, err := c.SecureConn.Write(p)
	if err := c.below.uncork(); err != nil {
		return 0, err
	}
	return n, err
}

// Close interrupts a blocked Write, as package tls does, instead of queuing an alert after it.
func (c *coalescingConn) Close() error {
	if !c.writing.TryLock() {
		return c.below.Close()
	}
	defer c.writing.Unlock()
	return c.SecureConn.Close()
}

// corkedConn is the connection below TLS. TLS also writes when it reads or closes, and those records
// must keep their place among the buffered ones.
type corkedConn struct {
	net.Conn

	mu      sync.Mutex
	pending *bytes.Buffer // nil unless the connection is corked
	err     error         // of a flush; TLS does not know that its stream is broken
}

func (c *corkedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.err != nil:
		return 0, c.err
	case c.pending != nil:
		return c.pending.Write(p)
	}
	return c.Conn.Write(p)
}

// cork buffers writes until uncork.
func (c *corkedConn) cork() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending = recordBuffers.Get().(*bytes.Buffer)
}

func (c *corkedConn) uncork() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		_, c.err = c.pending.WriteTo(c.Conn)
	}
	c.pending.Reset()
	recordBuffers.Put(c.pending)
	c.pending = nil
	return c.err
}
