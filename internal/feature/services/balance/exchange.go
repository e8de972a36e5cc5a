package balance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/services/balance/http1"
	"github.com/meshnode/meshnode/protocol"
)

var errGone = errors.New("it has ended, or its node is lost")

// exchange gets a request answered by one replica, or by the earlier of two.
type exchange struct {
	*proxy
	attempt
	hedge  hedge
	upload *upload // nil unless the request's body is streamed
}

// run passes the request on, and the response back. It fails if the client has received no final response.
// It releases the lease, and the connection.
func (x *exchange) run(ctx context.Context) (next, error) {
	x.send()
	if err := x.awaitResponse(ctx); err != nil {
		hungUp := x.hangup.stop()
		if hungUp && !errors.Is(err, errGone) { // that may be why the replica has closed the connection
			x.committed = true
		}
		x.abort()
		return reset, err
	}

	response := &x.upstream.response
	x.identity.setCookie(response, x.lease.replica)
	if response.Upgrade {
		return x.tunnel(ctx), nil
	}
	if x.request.Upgrade {
		x.hangup.watch(x.upstream.Conn, x.upload)
	}
	complete := x.passResponse(ctx)
	hungUp := x.hangup.stop()
	if !complete {
		x.abort()
		return reset, nil
	}
	return x.finish(ctx, hungUp), nil
}

// finish ends an exchange whose client has the complete response.
func (x *exchange) finish(ctx context.Context, hungUp bool) next {
	response := &x.upstream.response
	response.Release()
	rests := x.upstream.rest()
	uploaded := x.finishUpload(ctx)

	then := closeGently
	if uploaded && x.request.KeepAlive && response.KeepAlive {
		then = keepOpen
	}
	isReusable := rests && !hungUp && http1.InStep(&x.request, response)
	switch {
	case then == keepOpen && isReusable:
		x.balancer.release(x.lease, x.upstream)
	case uploaded || lifetime.IsClosed(x.upload.done):
		x.upstream.discard()
		x.balancer.release(x.lease, nil)
	default:
		x.abort()
	}
	return then
}

func (x *exchange) abort() { x.balancer.abort(x.attempt) }

func (x *exchange) send() {
	x.tries++
	if x.request.Whole() {
		x.upstream.ask(x.request.Bytes, x.request.Method)
	} else {
		x.committed = true
		x.upstream.ask(nil, x.request.Method)
		x.upload = x.startUpload(x.upstream.Conn)
	}
	x.watchClient()
}

func (x *exchange) watchClient() {
	if !x.request.Upgrade { // a tunnel must be the only reader of the client
		x.hangup.watch(x.upstream.Conn, x.upload)
	}
}

// awaitResponse returns when the start of the final response has arrived. It passes on interim ones.
func (x *exchange) awaitResponse(ctx context.Context) error {
	for {
		if err := x.awaitHead(ctx); err != nil {
			return cmp.Or(x.upload.broken(), err)
		}
		u := x.upstream
		if u.response.Upgrade && !x.request.Upgrade {
			return fmt.Errorf("%w: it switches protocols unasked", http1.ErrMalformed)
		}
		if !u.response.Interim() {
			return nil
		}
		x.committed = true
		if _, err := x.client.Write(u.response.Bytes); err != nil {
			return err
		}
		u.askAgain(x.request.Method)
	}
}

// awaitHead returns when x.upstream has the start of a response, or all attempts have failed. It leaves no hedge.
func (x *exchange) awaitHead(ctx context.Context) error {
	defer x.dropHedge()
	uploaded := x.upload.ended()
	for {
		var left <-chan struct{}
		if x.mayOverlap() {
			left = x.lease.left
		}
		select {
		case <-ctx.Done():
			x.committed = true
			return ctx.Err()
		case <-uploaded:
			uploaded = nil
			if err := x.upload.broken(); err != nil {
				return err
			}
		case <-left:
			if !x.hedge.isOpen() {
				return errGone
			}
			x.switchToHedge()
		case err := <-x.upstream.answered:
			if err == nil || !x.hedge.isOpen() {
				return err
			}
			x.switchToHedge()
		case <-x.hedgeDue():
			x.seekHedge(ctx)
		case a := <-x.hedge.found:
			x.sendHedge(a)
		case err := <-x.hedge.answered():
			if err == nil && !x.hedge.wasDeclined() {
				x.switchToHedge()
				return nil
			}
			x.dropHedge()
		}
	}
}

// passResponse reports whether the client has the complete response.
func (x *exchange) passResponse(ctx context.Context) bool {
	response := &x.upstream.response
	if response.Whole() {
		_, err := x.client.Write(response.Bytes)
		return err == nil
	}
	if readErr, writeErr := response.Copy(x.client, x.upstream.in); readErr != nil || writeErr != nil {
		return false
	}
	return !response.EndsWithConnection() || x.stillListens(ctx)
}

// stillListens tells a server that has closed a connection from one that was killed.
func (x *exchange) stillListens(ctx context.Context) bool {
	r := x.lease.replica
	hasEnded := func() bool { return r.state == gone || r.state == protocol.ReplicaStarting }
	conn, err := x.balancer.dial(ctx, r, time.Now().Add(StartWait), hasEnded)
	if err != nil {
		return false
	}
	_ = conn.CloseWrite()
	_ = conn.Close()
	return true
}

// tunnel joins the client to the replica after a change of protocol, as for a WebSocket.
func (x *exchange) tunnel(ctx context.Context) next {
	defer x.abort()
	if !x.finishUpload(ctx) {
		return reset
	}
	u := x.upstream
	if _, err := x.client.Write(append(u.response.Bytes, buffered(u.in)...)); err != nil {
		return reset
	}
	join(x.client, u.Conn, buffered(x.in))
	return closed
}
