package localapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// Client calls the node that serves a directory.
type Client struct {
	dir           string
	http          *http.Client
	timeout       time.Duration // quickTimeout
	probeInterval time.Duration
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
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return connect(ctx, dir) },
		// net/http requires a trailer to fit in this buffer. JSON escaping can grow the error text
		// sixfold, and base64 by another third.
		ReadBufferSize:     16 * maxErrorText,
		DisableCompression: true,
	}
	return newClient(dir, transport), nil
}

func newClient(dir string, t http.RoundTripper) *Client {
	return &Client{dir, &http.Client{Transport: t}, quickTimeout, probeInterval}
}

// Close closes the client's idle connections.
func (c *Client) Close() error {
	c.http.CloseIdleConnections()
	return nil
}

// Status returns the node's status.
func (c *Client) Status(ctx context.Context) (node.Status, error) {
	var st node.Status
	err := c.quickCall(ctx, http.MethodGet, "/v1/status", nil, &st)
	return st, err
}

// AllPeers returns the members of all regions, and the names of the regions that did not respond.
// For a node of the first release, which has no regions, it returns Peers.
func (c *Client) AllPeers(ctx context.Context) (peers []node.Peer, silent []string, err error) {
	ctx, cancel := c.quick(ctx)
	defer cancel()
	var all peersReply
	err = c.call(ctx, http.MethodGet, "/v1/regions/peers", nil, &all)
	if errors.Is(err, ErrOldNode) {
		all.Peers, err = c.Peers(ctx)
	}
	return all.Peers, all.Silent, err
}

// Peers returns the known members of the node's region.
func (c *Client) Peers(ctx context.Context) ([]node.Peer, error) {
	var peers []node.Peer
	err := c.quickCall(ctx, http.MethodGet, "/v1/peers", nil, &peers)
	return peers, err
}

// Meet makes the node dial the member at addr.
func (c *Client) Meet(ctx context.Context, addr string) error {
	return c.call(ctx, http.MethodPost, "/v1/peers", meetRequest{Addr: addr}, &struct{}{})
}

// Checkup runs the node's health checks.
func (c *Client) Checkup(ctx context.Context) ([]node.Finding, error) {
	var found []node.Finding
	err := c.quickCall(ctx, http.MethodGet, "/v1/checkup", nil, &found)
	return found, err
}

// Short returns a summary of the under-replicated content.
func (c *Client) Short(ctx context.Context) (node.Short, error) {
	var short node.Short
	err := c.quickCall(ctx, http.MethodGet, "/v1/short", nil, &short)
	return short, err
}

// Add imports the file or folder at path, which the node reads.
func (c *Client) Add(ctx context.Context, path string, report node.Progress) (node.Added, error) {
	return c.AddFor(ctx, path, 0, report)
}

// AddFor is like Add, but the content expires after keep. Zero means never.
func (c *Client) AddFor(ctx context.Context, path string, keep time.Duration, report node.Progress) (node.Added, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return node.Added{}, fmt.Errorf("finding %s: %w", path, err)
	}
	var added node.Added
	err = c.stream(ctx, http.MethodPost, "/v1/add", addRequest{path, keep}, decodeProgress(report), &added)
	return added, err
}

// Cat writes the file that id names to w.
func (c *Client) Cat(ctx context.Context, id protocol.CID, w io.Writer) error {
	_, err := c.raw(ctx, "/v1/files/"+id.String(), w)
	return err
}

// Size returns the size of the file, or the total size of the folder, that id names.
func (c *Client) Size(ctx context.Context, id protocol.CID) (int64, error) {
	var reply sizeReply
	err := c.call(ctx, http.MethodGet, "/v1/files/"+id.String()+"/size", nil, &reply)
	return reply.Bytes, err
}

// Get makes the node write the file or folder that id names to path.
func (c *Client) Get(ctx context.Context, id protocol.CID, path string, report node.Progress) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return fmt.Errorf("finding %s: %w", path, err)
	}
	return c.stream(ctx, http.MethodPost, "/v1/files/"+id.String()+"/get", pathRequest{path}, decodeProgress(report), nil)
}

// decodeProgress returns a function that decodes progress events and passes them to report.
func decodeProgress(report node.Progress) func(json.RawMessage) error {
	return func(b json.RawMessage) error {
		var p progress
		if err := json.Unmarshal(b, &p); err != nil {
			return err
		}
		if report != nil {
			report(p.Done, p.Total)
		}
		return nil
	}
}

// do sends a request. The body is encoded as JSON unless it is an *upload. Any status other than
// 200 is returned as an error.
func (c *Client) do(ctx context.Context, method, path string, body any) (*http.Response, error) {
	var content io.Reader
	up, raw := body.(*upload)
	switch {
	case raw:
		content = up
	case body != nil:
		if q, named := body.(nameRequest); named {
			if err := checkUTF8(q.Path, q.To); err != nil {
				return nil, err
			}
		}
		b, err := json.Marshal(body)
		if err != nil {
			return nil, fmt.Errorf("encoding a request: %w", err)
		}
		if err := c.checkFields(ctx, path, b); err != nil {
			return nil, err
		}
		content = bytes.NewReader(b)
	}
	ctx, end := c.watch(ctx)
	req, err := http.NewRequestWithContext(ctx, method, "http://meshnode"+path, content)
	if err != nil {
		end()
		return nil, fmt.Errorf("making a request: %w", err)
	}
	req.Header.Set(headerStrict, "true")
	if raw {
		req.ContentLength = up.size
	}
	resp, err := c.http.Do(req)
	if err != nil {
		defer end()
		return nil, c.connError(ctx, err)
	}
	resp.Body = &watchedBody{resp.Body, func() error { return context.Cause(ctx) }, end}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	var failed errorBody
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxReply)).Decode(&failed); err != nil {
		return nil, fmt.Errorf("%w: it answered %s to %s %s", ErrOldNode, resp.Status, method, path)
	}
	return nil, failed.decode()
}

// call is like do, for a response that is one JSON value.
func (c *Client) call(ctx context.Context, method, path string, body, reply any) error {
	resp, err := c.do(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxReply))
	if err != nil {
		return c.connError(ctx, err)
	}
	if err := json.Unmarshal(b, reply); err != nil {
		return fmt.Errorf("decoding the node's reply to %s %s: %w", method, path, err)
	}
	return nil
}

// quickCall is like call, for requests that the node answers within seconds.
func (c *Client) quickCall(ctx context.Context, method, path string, body, reply any) error {
	ctx, cancel := c.quick(ctx)
	defer cancel()
	return c.call(ctx, method, path, body, reply)
}

// connError classifies a connection error: the caller canceled, the node is unresponsive, or the
// node exited.
func (c *Client) connError(ctx context.Context, err error) error {
	cause := context.Cause(ctx)
	if errors.Is(cause, errSilent) || errors.Is(err, errSilent) {
		return c.silent()
	}
	if cause != nil {
		return cause
	}
	var asked *url.Error
	if errors.As(err, &asked) {
		err = asked.Err
	}
	if isNotRunning(err) {
		return &NotRunningError{c.dir}
	}
	return fmt.Errorf("%w: %s: %w", ErrGone, c.dir, err)
}
