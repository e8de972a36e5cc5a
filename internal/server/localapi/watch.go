package localapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// probeInterval is how often a call without a deadline probes the node. The call fails if a probe
// takes longer than quickTimeout. Probes are needed because the kernel keeps accepting connections
// for a process that is hung or suspended (Ctrl-Z).
const probeInterval = 5 * time.Second

// SilentError reports a node whose process exists but does not respond. It matches ErrGone.
type SilentError struct {
	Dir string
	PID int           // 0 if unknown
	For time.Duration // how long the client waited
}

func (e *SilentError) Error() string {
	process := "its process"
	if e.PID != 0 {
		process = fmt.Sprintf("its process, %d,", e.PID)
	}
	return fmt.Sprintf("the node in %s has not answered for %s: %s hangs, or was stopped", e.Dir, e.For, process)
}

// Is reports whether target is ErrGone.
func (e *SilentError) Is(target error) bool { return target == ErrGone }

// silent returns a SilentError that identifies the process behind the socket.
func (c *Client) silent() *SilentError {
	e := &SilentError{Dir: c.dir, For: c.timeout}
	if conn, err := connect(context.Background(), c.dir); err == nil {
		_, e.PID, _ = peerCredentials(conn) // 0 after an error
		_ = conn.Close()
	}
	return e
}

// quick sets the timeout for a call that the node answers from memory.
func (c *Client) quick(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, c.timeout, errSilent)
}

// errSilent is the cancellation cause when the node does not respond.
var errSilent = errors.New("the node does not answer")

// watch returns a context that is canceled when the node stops responding. It does not probe
// the node if ctx has a deadline.
func (c *Client) watch(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, bounded := ctx.Deadline(); bounded {
		return context.WithCancel(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for range lifetime.Ticks(ctx, c.probeInterval) {
			if !c.probe(ctx) {
				cancel(errSilent)
				return
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// probe reports whether the node responds in time. It requests a missing route, which every version
// can answer. A connection error counts as a response, because the call itself will notice that the
// node has exited.
func (c *Client) probe(ctx context.Context) bool {
	ctx, cancel := c.quick(ctx)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, "http://meshnode/", nil)
	if err != nil {
		return true
	}
	resp, err := c.http.Do(req)
	if err == nil {
		_ = resp.Body.Close()
	}
	return !errors.Is(context.Cause(ctx), errSilent)
}

// watchedBody is a response body that reports why its watch canceled it. Closing it ends the watch.
type watchedBody struct {
	io.ReadCloser
	cause func() error // returns the watch's cancellation cause
	end   context.CancelFunc
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && errors.Is(b.cause(), errSilent) {
		err = errSilent
	}
	return n, err
}

func (b *watchedBody) Close() error {
	b.end()
	return b.ReadCloser.Close()
}

// watchedConn is a watchedBody after a protocol upgrade.
type watchedConn struct {
	*watchedBody
	io.Writer
}
