package balance

import (
	"bufio"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/job/access/balance/http1"
)

const (
	// maxIdle bounds the unused connections to a replica.
	maxIdle = 256
	// maxIdleTime is shorter than any usual server's. A request that meets a closing connection may not be repeatable.
	maxIdleTime = time.Second
	// readBuffer takes most messages in one read.
	readBuffer = 4 << 10
)

// upstream is a connection to a replica. A goroutine of its own waits for each response, because the proxy
// must be able to leave a Conn that blocks.
//
// That goroutine owns request, response and in from a call of ask until the proxy receives from answered.
type upstream struct {
	Conn
	group     *lifetime.Group
	idleSince time.Time

	request  []byte
	response http1.Message
	in       *bufio.Reader
	asked    chan string // the request's method; nil before the first
	answered chan error
}

// ask sends a request, unless that is empty, and reads the start of the next response.
func (u *upstream) ask(request []byte, method string) {
	if u.asked == nil {
		u.in = bufio.NewReaderSize(u.Conn, readBuffer)
		u.asked = make(chan string, 1)
		u.answered = make(chan error, 1)
		u.group.Go(u.run)
	}
	u.request = append(u.request[:0], request...)
	u.asked <- method
}

func (u *upstream) run() {
	for method := range u.asked {
		if len(u.request) > 0 {
			_, _ = u.Write(u.request) // a server may answer before it has read everything
		}
		if cap(u.request) > readBuffer {
			u.request = nil
		}
		u.answered <- u.response.ReadResponse(u.in, method)
	}
}

// isFresh reports whether an idle connection can take a request.
func (u *upstream) isFresh() bool { return time.Since(u.idleSince) < maxIdleTime && !u.Ended() }

// discard closes a connection that has no open request, without waiting.
func (u *upstream) discard() {
	close(u.asked)
	u.group.Go(func() {
		_ = u.CloseWrite() // the replica may have closed it
		_ = u.Close()
	})
}

// abort resets the connection without waiting.
func (u *upstream) abort() {
	close(u.asked)
	u.group.Go(func() { _ = u.Close() })
}
