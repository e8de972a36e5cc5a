package localapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

const (
	// quickTimeout limits calls that the node answers from memory.
	quickTimeout = 15 * time.Second
	// gonePollInterval is how often WaitGone checks the socket.
	gonePollInterval = 20 * time.Millisecond
)

// Client calls the node that serves a directory. It implements route.Conn.
type Client struct {
	dir           string
	http          *http.Client
	timeout       time.Duration // quickTimeout
	probeInterval time.Duration
	job           string      // see ActFor
	isSupported   atomic.Bool // the node has passed checkRelease
}

// Dial connects to the node that runs in dir. It returns a *NotRunningError if no node runs there,
// ErrForbidden if the node belongs to another user, and ErrNoEntry if the directory is not
// accessible.
func Dial(dir string) (*Client, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("finding the node's directory: %w", err)
	}
	conn, err := connect(context.Background(), dir)
	switch {
	case err == nil:
		_ = conn.Close()
	case isNotRunning(err):
		return nil, &NotRunningError{dir}
	case errors.Is(err, os.ErrPermission) && unix.Access(dir, unix.X_OK) != nil:
		return nil, fmt.Errorf("%w %s", ErrNoEntry, dir)
	case errors.Is(err, os.ErrPermission):
		return nil, fmt.Errorf("%w: reaching the node in %s: %w", ErrForbidden, dir, err)
	default:
		return nil, fmt.Errorf("reaching the node in %s: %w", dir, err)
	}
	return NewClient(dir, func(ctx context.Context) (net.Conn, error) { return connect(ctx, dir) }), nil
}

// NewClient returns a client that reaches the node of dir through the connections of dial.
func NewClient(dir string, dial func(context.Context) (net.Conn, error)) *Client {
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		// net/http requires a trailer to fit in this buffer. JSON escaping can grow the error text
		// sixfold, and base64 by another third.
		ReadBufferSize:     16 * route.MaxErrorText,
		DisableCompression: true,
	}
	return newClient(dir, transport)
}

func newClient(dir string, t http.RoundTripper) *Client {
	return &Client{dir: dir, http: &http.Client{Transport: t}, timeout: quickTimeout, probeInterval: probeInterval}
}

// ActFor makes later connections to ports those of a task of a job, unless that is "". No call may be in progress.
func (c *Client) ActFor(job string) { c.job = job }

// Close closes the client's idle connections.
func (c *Client) Close() error {
	c.http.CloseIdleConnections()
	return nil
}

// Do sends a request. It returns route.ErrOldNode, and sends nothing, if the node's release is before 0.6.0.
func (c *Client) Do(ctx context.Context, r *route.Request) (*http.Response, error) {
	if err := c.checkRelease(ctx, r.Quick); err != nil {
		return nil, err
	}
	return c.send(ctx, r)
}

// checkRelease refuses a node of a release before 0.6.0, which may ignore parts of a request and still report
// success. It looks for a route that is new in 0.6.0, because a program that embeds a node can set any version.
// The wrong method keeps the request from having an effect.
func (c *Client) checkRelease(ctx context.Context, quick bool) error {
	if c.isSupported.Load() {
		return nil
	}

	_, path, _ := strings.Cut(route.PlanRestore.Route.Pattern, " ")
	resp, err := c.send(ctx, &route.Request{Method: http.MethodHead, URL: path, Quick: quick})
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return fmt.Errorf("%w, which needs at least 0.6.0 there", route.ErrOldNode)
	}
	c.isSupported.Store(true)
	return nil
}

func (c *Client) send(ctx context.Context, r *route.Request) (*http.Response, error) {
	watch := c.watch
	if r.Quick {
		watch = c.quick
	}
	ctx, end := watch(ctx)
	req, err := http.NewRequestWithContext(ctx, r.Method, "http://meshnode"+r.URL, r.Body)
	if err != nil {
		end()
		return nil, fmt.Errorf("making a request: %w", err)
	}
	req.ContentLength = cmp.Or(r.Size, req.ContentLength)
	req.Header.Set(route.HeaderStrict, "true")
	if c.job != "" {
		req.Header.Set(route.HeaderJob, c.job)
	}
	if r.Upgrade != "" {
		req.Header.Set("Connection", "Upgrade")
		req.Header.Set("Upgrade", r.Upgrade)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		defer end()
		return nil, c.Lost(ctx, err)
	}
	body := &watchedBody{resp.Body, func() error { return context.Cause(ctx) }, end}
	if conn, upgraded := resp.Body.(io.ReadWriteCloser); upgraded {
		context.AfterFunc(ctx, func() { _ = conn.Close() }) // net/http no longer watches it
		resp.Body = watchedConn{body, conn}
	} else {
		resp.Body = body
	}
	return resp, nil
}

// Lost classifies a connection error: the caller canceled, the node is unresponsive, or the
// node exited.
func (c *Client) Lost(ctx context.Context, err error) error {
	cause := context.Cause(ctx)
	if errors.Is(cause, errSilent) || errors.Is(err, errSilent) {
		return c.silent()
	}
	if cause != nil {
		return cause
	}
	if asked, ok := errors.AsType[*url.Error](err); ok {
		err = asked.Err
	}
	if isNotRunning(err) {
		return &NotRunningError{c.dir}
	}
	return fmt.Errorf("%w: %s: %w", ErrGone, c.dir, err)
}

// WaitGone waits until the node closes its socket, which it does when it exits. It returns false if
// ctx is done first.
func (c *Client) WaitGone(ctx context.Context) bool {
	return lifetime.Poll(ctx, gonePollInterval, func() bool {
		conn, err := connect(ctx, c.dir)
		if err == nil {
			_ = conn.Close()
		}
		return err != nil && ctx.Err() == nil && !os.IsTimeout(err) // a dial may see the deadline before ctx does
	})
}
