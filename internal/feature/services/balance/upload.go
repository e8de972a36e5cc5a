package balance

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

var errUpload = errors.New("the request's body is incomplete")

// upload passes the body of a request on. It is the only reader of the client until it is done.
type upload struct {
	replica Conn
	moved   atomic.Bool   // set by each write
	refused chan struct{} // closed when a write has failed
	done    chan struct{}
	readErr error
}

func (p *proxy) startUpload(replica Conn) *upload {
	u := &upload{replica: replica, refused: make(chan struct{}), done: make(chan struct{})}
	p.balancer.group.Go(func() {
		defer close(u.done)
		u.readErr, _ = p.request.Copy(u, p.in) // Write never fails
	})
	return u
}

// Write drops what the replica does not take, because many clients read no answer until they have sent everything.
func (u *upload) Write(p []byte) (int, error) {
	if lifetime.IsClosed(u.refused) {
		return len(p), nil
	}
	if _, err := u.replica.Write(p); err != nil {
		close(u.refused)
	}
	u.moved.Store(true)
	return len(p), nil
}

// ended returns a channel that is closed when the upload is done. The upload may be nil.
func (u *upload) ended() <-chan struct{} {
	if u == nil {
		return nil
	}
	return u.done
}

// broken returns an error if the upload has ended for a fault of the client. The upload may be nil.
func (u *upload) broken() error {
	if u == nil || !lifetime.IsClosed(u.done) || u.readErr == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errUpload, u.readErr)
}

// finishUpload follows a complete response, which may have been early. The upload goes on for as long as the replica
// reads it. The result is false if it stops short, or if both connections must close after it.
func (x *exchange) finishUpload(ctx context.Context) bool {
	u := x.upload
	if u == nil {
		return true
	}
	replicaClosed := false
	for !lifetime.IsClosed(u.done) {
		u.moved.Store(false)
		select {
		case <-u.done:
		case <-x.upstream.answered: // the client may have stopped sending, and wait for the end of the connection
			replicaClosed = true
			x.closeWrite()
		case <-time.After(clientIdleTime):
			if !u.moved.Load() {
				return false
			}
		case <-u.refused:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return u.readErr == nil && !lifetime.IsClosed(u.refused) && !replicaClosed
}
