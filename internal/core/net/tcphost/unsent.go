package tcphost

import (
	"math"
	"net"
	"time"
)

const (
	// unsentTime is how long the unsent data in a socket should last, beyond one round trip. That
	// lets TCP double its window, and covers a writer that is scheduled late. A message waits as long.
	unsentTime = 10 * time.Millisecond
	// minUnsent is the limit of an idle or slow connection, and maxUnsent that of the fastest.
	minUnsent = 32 << 10
	maxUnsent = 16 << 20
	// unsentInterval is how often the limit follows the connection's throughput.
	unsentInterval = 50 * time.Millisecond
	// unsentHalfLife is how fast the limit falls. A long path carries bursts, a round trip apart.
	unsentHalfLife = time.Second
)

// socket is the kernel's side of a TCP connection.
type socket interface {
	setUnsentLimit(bytes int)
	minRTT() time.Duration // the round trip without queues, or 0
}

// unsentConn limits the data that waits in its socket's buffer. It allows one writer at a time.
type unsentConn struct {
	net.Conn
	socket  socket
	limit   int
	written int // bytes since the limit was last computed
	since   time.Time
}

func (c *unsentConn) Write(p []byte) (int, error) {
	if elapsed := time.Since(c.since); elapsed >= unsentInterval {
		needed := float64(c.written) * (unsentTime + c.socket.minRTT()).Seconds() / elapsed.Seconds()
		earlier := float64(c.limit) * math.Exp2(-elapsed.Seconds()/unsentHalfLife.Seconds())
		limit := int(min(max(needed, earlier, minUnsent), maxUnsent))
		if limit != c.limit {
			c.socket.setUnsentLimit(limit)
		}
		c.limit = limit
		c.written = 0
		c.since = time.Now()
	}
	c.written += len(p)
	return c.Conn.Write(p)
}
