package balance

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/meshnode/meshnode/internal/job/access/balance/http1"
	"github.com/meshnode/meshnode/internal/job/access/sshclient"
)

const (
	// maxTries bounds the replicas that one request reaches, in case the request is what breaks them.
	maxTries = 3
	// linger is how long a client may go on sending after the last answer. Closing its connection with
	// unread bytes would reset it, and might destroy that answer.
	linger = time.Second
	// http2Preface starts a connection of HTTP/2 without TLS, as gRPC uses it.
	http2Preface = "PRI "
)

// proxy serves the requests on one client's connection, in turn.
type proxy struct {
	balancer *Balancer
	client   net.Conn
	in       *bufio.Reader
	request  http1.Message
	hangup   hangup
}

// next is what becomes of a client's connection after a request.
type next int

const (
	keepOpen next = iota
	closeGently
	reset // the client must not take what it has for a whole answer
	closed
)

func newProxy(b *Balancer, client net.Conn) *proxy {
	in := bufio.NewReaderSize(client, readBuffer)
	return &proxy{balancer: b, client: client, in: in, hangup: hangup{client: in}}
}

func (p *proxy) serve(ctx context.Context) {
	if start, _ := p.in.Peek(len(http2Preface)); string(start) == http2Preface {
		p.balancer.tunnel(ctx, p.client, buffered(p.in))
		return
	}
	then := keepOpen
	for then == keepOpen {
		then = p.serveRequest(ctx)
	}
	switch then {
	case reset:
		sshclient.Reset(p.client)
	case closeGently:
		p.close()
	}
}

func (p *proxy) close() {
	if half, ok := p.client.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = p.client.SetReadDeadline(time.Now().Add(linger))
		_, _ = io.Copy(io.Discard, p.client)
	}
	_ = p.client.Close()
}

// buffered returns the bytes that r has read ahead.
func buffered(r *bufio.Reader) []byte {
	ahead, _ := r.Peek(r.Buffered()) // this cannot fail
	return ahead
}

func (p *proxy) serveRequest(ctx context.Context) next {
	p.request.Release()
	p.hangup.wait()
	if err := p.request.ReadRequest(p.in); errors.Is(err, http1.ErrMalformed) {
		return p.refuse(http.StatusBadRequest, err)
	} else if err != nil {
		return closeGently
	}
	p.balancer.count(+1)
	defer p.balancer.count(-1)
	var failed *replica
	for try := 1; ; try++ {
		l, u, err := p.balancer.connect(ctx, failed, true)
		if err != nil {
			return p.refuse(http.StatusServiceUnavailable, err)
		}
		x := exchange{proxy: p, lease: l, upstream: u, mayRepeat: try < maxTries && p.request.Whole()}
		then, err := x.run(ctx)
		switch {
		case err == nil:
			return then
		case errors.Is(err, errUpload):
			return p.refuse(http.StatusBadRequest, err)
		case !x.mayRepeat || !isIdempotent(p.request.Method):
			return p.refuse(http.StatusBadGateway, fmt.Errorf("the replica gave no answer, and may have received the request: %w", err))
		}
		failed = l.replica
	}
}

// refuse answers in the service's place.
func (p *proxy) refuse(status int, why error) next {
	body := "meshnode: " + why.Error() + "\n"
	head := fmt.Sprintf("HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\nConnection: close\r\n\r\n",
		status, http.StatusText(status), len(body))
	if p.request.Method == http.MethodHead {
		body = ""
	}
	_, _ = io.WriteString(p.client, head+body) // the client may have gone
	return closeGently
}

// isSafe reports whether a request only reads, so that a frozen replica may still run it much later.
func isSafe(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

func isIdempotent(method string) bool {
	return isSafe(method) || method == http.MethodPut || method == http.MethodDelete
}
