package balance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/job/access/balance/http1"
)

var (
	errStuck  = errors.New("it does not respond")
	errUpload = errors.New("the request's body is incomplete")
)

// exchange is one attempt to get a request answered by a replica.
type exchange struct {
	*proxy
	lease    lease
	upstream *upstream
	// mayRepeat means that the proxy still has the whole request, the client has nothing of an answer and
	// still waits, and tries remain.
	mayRepeat bool

	upload *upload // nil unless the request's body is streamed
}

// upload passes the body of a request on. It is the only reader of the client until it is done.
type upload struct {
	done              chan struct{}
	readErr, writeErr error
}

// run passes the request on, and the response back. It fails if the client has received no final response.
// It releases the lease, and the connection.
func (x *exchange) run(ctx context.Context) (next, error) {
	x.send()
	err := x.awaitResponse(ctx)
	response := &x.upstream.response
	switch {
	case err != nil:
		hungUp := x.hangup.stop()
		if hungUp && !errors.Is(err, errStuck) { // that may be why the replica has closed the connection
			x.mayRepeat = false
		}
		x.abort()
		return reset, err
	case response.Upgrade:
		return x.tunnel(), nil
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
	if !x.finishUpload() {
		x.abort()
		return closeGently, nil
	}
	then := closeGently
	if x.request.KeepAlive && response.KeepAlive {
		then = keepOpen
	}
	response.Release()
	isReusable := then == keepOpen && !hungUp && http1.InStep(&x.request, response)
	if isReusable && x.upstream.rest() {
		x.balancer.release(x.lease, x.upstream)
	} else {
		x.upstream.discard()
		x.balancer.release(x.lease, nil)
	}
	return then, nil
}

func (x *exchange) abort() {
	x.upstream.abort()
	x.balancer.release(x.lease, nil)
}

func (x *exchange) send() {
	if x.request.Whole() {
		x.upstream.ask(x.request.Bytes, x.request.Method)
	} else {
		x.upstream.ask(nil, x.request.Method)
		x.upload = x.startUpload(x.upstream.Conn)
	}
	if !x.request.Upgrade { // a tunnel must be the only reader of the client
		x.hangup.watch(x.upstream.Conn, x.upload)
	}
}

func (p *proxy) startUpload(replica Conn) *upload {
	u := &upload{done: make(chan struct{})}
	p.balancer.group.Go(func() {
		defer close(u.done)
		u.readErr, u.writeErr = p.request.Copy(replica, p.in)
	})
	return u
}

// broken returns an error if the upload has ended for a fault of the client. The upload may be nil.
func (u *upload) broken() error {
	if u == nil || !lifetime.IsClosed(u.done) || u.readErr == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errUpload, u.readErr)
}

// awaitResponse returns when the start of the final response has arrived. It passes on interim ones.
func (x *exchange) awaitResponse(ctx context.Context) error {
	u := x.upstream
	var uploaded <-chan struct{}
	if x.upload != nil {
		uploaded = x.upload.done
	}
	for {
		var stuck <-chan struct{}
		if x.mayRepeat && isSafe(x.request.Method) {
			stuck = x.lease.abandoned
		}
		select {
		case <-ctx.Done():
			x.mayRepeat = false
			return ctx.Err()
		case <-stuck:
			return errStuck
		case <-uploaded:
			uploaded = nil
			if err := x.upload.broken(); err != nil {
				return err
			}
		case err := <-u.answered:
			if err != nil {
				return cmp.Or(x.upload.broken(), err)
			}
			if u.response.Upgrade && !x.request.Upgrade {
				return fmt.Errorf("%w: it switches protocols unasked", http1.ErrMalformed)
			}
			if !u.response.Interim() {
				return nil
			}
			x.mayRepeat = false
			if _, err := x.client.Write(u.response.Bytes); err != nil {
				return err
			}
			u.askAgain(x.request.Method)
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
	conn, err := x.balancer.dial(ctx, x.lease.replica, time.Now().Add(StartWait))
	if err != nil {
		return false
	}
	_ = conn.CloseWrite()
	_ = conn.Close()
	return true
}

// finishUpload reports whether the replica has taken the whole request. It may have answered early.
func (x *exchange) finishUpload() bool {
	u := x.upload
	if u == nil {
		return true
	}
	return lifetime.Within(linger, u.done) && u.readErr == nil && u.writeErr == nil
}

// tunnel joins the client to the replica after a change of protocol, as for a WebSocket.
func (x *exchange) tunnel() next {
	defer x.abort()
	if !x.finishUpload() {
		return reset
	}
	u := x.upstream
	if _, err := x.client.Write(append(u.response.Bytes, buffered(u.in)...)); err != nil {
		return reset
	}
	join(x.client, u.Conn, buffered(x.in))
	return closed
}
