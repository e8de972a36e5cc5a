package balance

import (
	"context"
	"errors"
	"fmt"
	"time"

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

	uploading chan error // delivers the end of a body that is streamed; nil without one, and afterward
	uploadErr error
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
	if x.request.Whole() && x.request.Upgrade {
		x.hangup.watch(x.upstream.Conn)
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
	if then == keepOpen && !hungUp && http1.InStep(&x.request, response) && x.upstream.rest() {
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
		if !x.request.Upgrade { // a tunnel must be the only reader of the client
			x.hangup.watch(x.upstream.Conn)
		}
		return
	}
	x.upstream.ask(nil, x.request.Method)
	p, conn, uploaded := x.proxy, x.upstream.Conn, make(chan error, 1)
	x.uploading = uploaded
	p.balancer.group.Go(func() {
		readErr, writeErr := p.request.Copy(conn, p.in)
		if readErr != nil {
			uploaded <- fmt.Errorf("%w: %w", errUpload, readErr)
		} else {
			uploaded <- writeErr
		}
	})
}

// awaitResponse returns when the start of the final response has arrived. It passes on interim ones.
func (x *exchange) awaitResponse(ctx context.Context) error {
	u := x.upstream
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
		case x.uploadErr = <-x.uploading:
			x.uploading = nil
			if errors.Is(x.uploadErr, errUpload) {
				return x.uploadErr
			} else if x.uploadErr == nil && !x.request.Upgrade {
				x.hangup.watch(u.Conn)
			}
		case err := <-u.answered:
			if err != nil {
				return err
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
	if x.uploading != nil {
		select {
		case x.uploadErr = <-x.uploading:
		case <-time.After(linger):
			return false
		}
	}
	return x.uploadErr == nil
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
