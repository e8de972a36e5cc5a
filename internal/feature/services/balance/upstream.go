package balance

import (
	"bufio"
	"errors"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/services/balance/http1"
)

const (
	// maxIdle bounds the unused connections to a replica.
	maxIdle = 256
	// maxIdleTime is shorter than any usual server's. A request that meets a closing connection may not be repeatable.
	maxIdleTime = time.Second
	// readBuffer takes most messages in one read.
	readBuffer = 4 << 10
)

var errUnasked = errors.New("it has closed the connection, or answered before it was asked")

// upstream is a connection to a replica. Two goroutines of its own write and read, because the proxy must be able
// to leave a Conn that blocks. The reader also watches an idle connection: bytes that arrive there would be taken
// for the answer to another client.
//
// They own request, response and lent from a call of ask until the proxy receives from answered. The proxy may use
// in only while it is lent.
type upstream struct {
	Conn
	group     *lifetime.Group
	idleSince time.Time

	request  []byte
	response http1.Message
	in       *bufio.Reader // nil before the first request
	lent     bool          // more follows the response in in, so the reader waits for returned

	expected    atomic.Bool // a response is due, and has not begun
	asked, sent chan string // the request's method, before and after the write
	answered    chan error  // has room for a response and for errUnasked
	returned    chan struct{}
}

// ask sends a request, unless that is empty, and reads the start of the next response.
func (u *upstream) ask(request []byte, method string) {
	u.expected.Store(true)
	if u.in == nil {
		u.start()
	}
	u.request = append(u.request[:0], request...)
	u.asked <- method
}

func (u *upstream) start() {
	u.in = bufio.NewReaderSize(u.Conn, readBuffer)
	u.asked = make(chan string, 1)
	u.sent = make(chan string, 1)
	u.answered = make(chan error, 2)
	u.returned = make(chan struct{}, 1)
	u.group.Go(u.write)
	u.group.Go(u.read)
}

func (u *upstream) write() {
	for method := range u.asked {
		if len(u.request) > 0 {
			_, _ = u.Write(u.request) // a server may answer before it has read everything
		}
		if cap(u.request) > readBuffer {
			u.request = nil
		}
		u.sent <- method
	}
}

func (u *upstream) read() {
	for open := true; open; {
		_, _ = u.in.Peek(1) // ReadResponse gets the same error
		if !u.expected.Swap(false) {
			u.answered <- errUnasked
			return
		}
		err := u.response.ReadResponse(u.in, <-u.sent)
		isFinal := err == nil && !u.response.Interim() && !u.response.Upgrade
		lent := !isFinal || !u.response.Whole() || u.in.Buffered() > 0
		u.lent = lent
		u.answered <- err
		if lent {
			_, open = <-u.returned
		}
	}
}

// askAgain reads the response that follows an interim one.
func (u *upstream) askAgain(method string) {
	u.ask(nil, method)
	u.returned <- struct{}{}
}

// rest makes the connection idle after a complete response. It fails if the replica has sent more than that.
func (u *upstream) rest() bool {
	if u.lent {
		if u.in.Buffered() > 0 {
			return false
		}
		u.returned <- struct{}{}
	}
	return true
}

// isFresh reports whether an idle connection can take a request.
func (u *upstream) isFresh() bool {
	return len(u.answered) == 0 && time.Since(u.idleSince) < maxIdleTime
}

// discard closes a connection that has no open request, without waiting.
func (u *upstream) discard() {
	u.end(func() {
		_ = u.CloseWrite() // the replica may have closed it
		_ = u.Close()
	})
}

// abort resets the connection without waiting.
func (u *upstream) abort() { u.end(func() { _ = u.Close() }) }

func (u *upstream) end(closeConn func()) {
	if u.in != nil {
		close(u.asked)
		close(u.returned)
	}
	u.group.Go(closeConn)
}
