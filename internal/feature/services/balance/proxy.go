package balance

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/internal/feature/services/balance/http1"
)

const (
	// maxTries bounds the replicas that one request reaches, in case the request is what breaks them.
	maxTries = 3
	// linger is how long a client may go on sending after the last answer. Closing its connection with
	// unread bytes would reset it, and might destroy that answer (RFC 9112, section 9.6).
	linger = 30 * time.Second
	// clientIdleTime is how long a client's connection stays open without a request. It is longer than usual
	// clients keep one, so that their requests rarely meet a closing connection.
	clientIdleTime = 2 * time.Minute
	// headTime is how long a client may take from the first byte of a request to the end of its head, and of a
	// short body.
	headTime = time.Minute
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
	delivery // of request
}

// delivery is the state of a request across its exchanges.
type delivery struct {
	identity identity
	tries    int // how often it was sent
	hedged   bool
	// committed means that the proxy lacks a part of the request, or that the client has a part of an answer or
	// has stopped waiting.
	committed bool
}

// mayRepeat reports whether the request may be sent again after its attempts have ended.
func (p *proxy) mayRepeat() bool {
	return !p.committed && p.tries < maxTries && isIdempotent(p.request.Method)
}

// mayOverlap reports whether it may also be sent while a replica might still run it.
func (p *proxy) mayOverlap() bool { return p.mayRepeat() && isSafe(p.request.Method) }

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
	p.limitReads(clientIdleTime)
	start, err := p.in.Peek(len(http2Preface))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		p.close()
		return
	}
	if string(start) == http2Preface {
		p.unlimitReads()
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

// closeWrite reports whether it has closed only the direction to the client. It may be called again.
func (p *proxy) closeWrite() bool {
	half, ok := p.client.(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}

func (p *proxy) close() {
	if p.closeWrite() {
		p.limitReads(linger)
		_, _ = io.Copy(io.Discard, p.client)
	}
	_ = p.client.Close()
}

// buffered returns the bytes that r has read ahead.
func buffered(r *bufio.Reader) []byte {
	ahead, _ := r.Peek(r.Buffered()) // this cannot fail
	return ahead
}

// limitReads and unlimitReads fail only on a closed connection, which the next read reports.
func (p *proxy) limitReads(d time.Duration) { _ = p.client.SetReadDeadline(time.Now().Add(d)) }
func (p *proxy) unlimitReads()              { _ = p.client.SetReadDeadline(time.Time{}) }

// readRequest waits a limited time for the next request. It leaves no deadline, because an upload, an answer
// and a tunnel may take any time.
func (p *proxy) readRequest() error {
	defer p.unlimitReads()
	p.request.Release()
	p.limitReads(clientIdleTime) // first, because hangup may be reading
	p.hangup.wait()
	if _, err := p.in.Peek(1); err != nil {
		return err
	}
	p.limitReads(headTime)
	return p.request.ReadRequest(p.in)
}

func (p *proxy) serveRequest(ctx context.Context) next {
	if err := p.readRequest(); errors.Is(err, http1.ErrMalformed) {
		return p.refuse(http.StatusBadRequest, err)
	} else if err != nil {
		return closeGently
	}
	p.balancer.count(+1)
	defer p.balancer.count(-1)
	p.delivery = delivery{identity: p.balancer.identifyByCookie(&p.request)}
	w := wish{client: p.identity, reuse: true}
	for {
		a, err := p.balancer.connect(ctx, w)
		if err != nil {
			return p.refuse(http.StatusServiceUnavailable, err)
		}
		x := exchange{proxy: p, attempt: a}
		then, err := x.run(ctx)
		switch {
		case err == nil:
			return then
		case errors.Is(err, errUpload):
			return p.refuse(http.StatusBadRequest, err)
		case !p.mayRepeat():
			return p.refuse(http.StatusBadGateway, fmt.Errorf("the replica gave no answer, and may have received the request: %w", err))
		}
		w.avoid = x.lease.replica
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
