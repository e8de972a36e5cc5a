package localapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"

	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
)

const (
	// maxConns limits the open connections, except for dials and windows.
	maxConns = 256
	// maxDials limits the connections that lead to ports of tasks, or wait for one.
	maxDials = 4096
	// maxWindows limits the connections that read through shared memory. Further readers use the socket.
	maxWindows = 256
)

// guardedListener closes connections from untrusted users, and connections beyond maxConns.
type guardedListener struct {
	*net.UnixListener
	check   func(*net.UnixConn) error
	log     *slog.Logger
	open    atomic.Int64
	dials   atomic.Int64
	windows atomic.Int64
}

func (l *guardedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.AcceptUnix()
		if err != nil {
			return nil, err
		}
		if err := l.check(c); err != nil {
			l.log.Warn("local connection refused", "error", err)
			_ = c.Close()
			continue
		}
		if l.open.Add(1) > maxConns {
			l.open.Add(-1)
			l.log.Warn("local connection refused", "error", "too many open connections", "limit", maxConns)
			_ = c.Close()
			continue
		}
		return &countedConn{UnixConn: c, listener: l, count: &l.open}, nil
	}
}

// countedConn is part of one of its listener's counts until it is closed.
type countedConn struct {
	*net.UnixConn
	listener *guardedListener

	mu    sync.Mutex
	count *atomic.Int64 // nil after Close
}

func (c *countedConn) Close() error {
	c.mu.Lock()
	if c.count != nil {
		c.count.Add(-1)
		c.count = nil
	}
	c.mu.Unlock()
	return c.UnixConn.Close()
}

// connKey is the context key of a request's connection.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// CountAsDial moves the connection of the request that ctx belongs to under the limit for dials. A program
// may keep thousands of those open, and they must not starve other calls. It fails if that limit is reached.
func CountAsDial(ctx context.Context) error {
	c, counted := ctx.Value(connKey{}).(*countedConn)
	if counted && !c.moveTo(&c.listener.dials, maxDials) {
		return fmt.Errorf("this node's programs already have %d connections to ports of tasks; close some", maxDials)
	}
	return nil
}

// CountAsWindow is like CountAsDial for a window, which every task may keep open between its reads.
func CountAsWindow(ctx context.Context) error {
	c, counted := ctx.Value(connKey{}).(*countedConn)
	if counted && !c.moveTo(&c.listener.windows, maxWindows) {
		return fmt.Errorf("this node's programs already have %d windows; read through the socket", maxWindows)
	}
	return nil
}

// moveTo moves an ordinary connection to another count. It returns false if that is at its limit.
func (c *countedConn) moveTo(count *atomic.Int64, limit int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count != &c.listener.open {
		return true
	}
	if count.Add(1) > limit {
		count.Add(-1)
		return false
	}
	c.count.Add(-1)
	c.count = count
	return true
}

// SendFile sends a descriptor, with one byte, on a connection of the server.
func SendFile(conn net.Conn, f *os.File) error {
	counted, ok := conn.(*countedConn)
	if !ok {
		return errors.New("the connection cannot carry a descriptor")
	}
	return fdsocket.Socket{UnixConn: counted.UnixConn}.Send(f)
}
