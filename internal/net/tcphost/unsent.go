package tcphost

import (
	"net"
	"syscall"
	"time"
)

const (
	// unsentTime is how long the unsent data in a socket should last. It covers a writer that is
	// scheduled late, and a message waits about as long.
	unsentTime = 10 * time.Millisecond
	// minUnsent is the limit of an idle or slow connection, and maxUnsent that of the fastest.
	minUnsent = 32 << 10
	maxUnsent = 16 << 20
	// unsentInterval is how often the limit follows the connection's throughput.
	unsentInterval = 50 * time.Millisecond
)

// unsentConn limits the data that waits in its socket's buffer. It allows one writer at a time.
type unsentConn struct {
	net.Conn
	setLimit func(bytes int)
	limit    int
	written  int // bytes since the limit was last computed
	since    time.Time
}

// limitUnsent returns c with a limit on its unsent data, or c itself if it is not a socket.
func limitUnsent(c net.Conn) net.Conn {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return c
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return c
	}
	return &unsentConn{Conn: c, setLimit: func(bytes int) {
		_ = raw.Control(func(fd uintptr) { setUnsentLimit(fd, bytes) }) // a write reports a closed socket
	}}
}

func (c *unsentConn) Write(p []byte) (int, error) {
	if elapsed := time.Since(c.since); elapsed >= unsentInterval {
		limit := int(min(max(float64(c.written)*unsentTime.Seconds()/elapsed.Seconds(), minUnsent), maxUnsent))
		if limit != c.limit {
			c.setLimit(limit)
		}
		c.limit, c.written, c.since = limit, 0, time.Now()
	}
	c.written += len(p)
	return c.Conn.Write(p)
}
