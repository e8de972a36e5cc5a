package localapi

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/meshnode/meshnode/internal/pool/calls"
	"github.com/meshnode/meshnode/node"
)

// Process is a call session with a single worker. It is not safe for concurrent use.
type Process struct {
	in      *bufio.Reader
	conn    io.Writer
	lost    func(error) error // explains a failure of the connection
	close   func()
	calls   uint64
	lastLog string // the latest line of the worker's standard error
}

// WorkerError reports that the worker of a Process could not start or has exited. The client's own
// node still runs.
type WorkerError struct {
	Text     string
	NodeLost bool // the worker's node died or became unreachable
}

func (e *WorkerError) Error() string { return e.Text }

// OpenProcess opens a session whose worker starts at once. The session lasts until ctx is done or
// Close is called.
func (c *Client) OpenProcess(ctx context.Context, spec node.CallSpec) (*Process, error) {
	spec.Process, spec.Once = true, true
	body, _ := json.Marshal(spec) // cannot fail for strings and numbers
	if err := c.checkFields(ctx, "/v1/calls", body); err != nil {
		return nil, err
	}
	ctx, end := c.watch(ctx)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://meshnode/v1/calls", nil)
	if err != nil {
		end()
		return nil, fmt.Errorf("making a request: %w", err)
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", callsUpgrade)
	req.Header.Set(headerStrict, "true")
	resp, err := c.http.Do(req)
	if err != nil {
		defer end()
		return nil, c.connError(ctx, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = resp.Body.Close() })
	p := &Process{
		in:    bufio.NewReader(resp.Body),
		lost:  func(err error) error { return c.connError(ctx, err) },
		close: func() { stop(); _ = resp.Body.Close(); end() },
	}
	var upgraded bool
	if p.conn, upgraded = resp.Body.(io.Writer); !upgraded {
		p.Close()
		return nil, fmt.Errorf("%w: it answered %s to a call session", ErrOldNode, resp.Status)
	}
	p.send(frameOpen, body)
	return p, nil
}

// send ignores errors. A node that refuses a session closes the connection, and the next read
// returns its reason.
func (p *Process) send(kind calls.Kind, parts ...[]byte) {
	_, _ = p.conn.Write(calls.AppendFrame(nil, kind, parts...))
}

// Call sends a call and returns its reply. The worker's messages until then are written to w. If
// the worker is gone, the error is a *WorkerError.
func (p *Process) Call(call []byte, w io.Writer) ([]byte, error) {
	p.calls++
	sent := make(chan struct{})
	go func() { // the node may not read until its messages have been read
		defer close(sent)
		p.send(frameCall, encodeID(p.calls), call)
	}()
	reply, err := p.awaitReply(w)
	if err != nil {
		p.Close()
	}
	<-sent
	return reply, err
}

func (p *Process) awaitReply(w io.Writer) ([]byte, error) {
	for {
		kind, body, err := calls.ReadFrame(p.in)
		if err != nil {
			return nil, p.lost(err)
		}
		rest := body[min(idSize, len(body)):]
		switch kind {
		case frameReply:
			return rest, nil
		case frameMessage:
			if _, err := w.Write(rest); err != nil {
				return nil, err
			}
		case frameLog:
			var log logFrame
			if json.Unmarshal(body, &log) == nil {
				p.lastLog = strings.TrimSpace(log.Text)
			}
		case frameLeft, frameGaveUp:
			var loss lossFrame
			if err := json.Unmarshal(rest, &loss); err != nil {
				return nil, fmt.Errorf("decoding the exit of a worker: %w", err)
			}
			return nil, &WorkerError{loss.Message, loss.Status == nil}
		case frameOver:
			var failed errorBody
			if err := json.Unmarshal(body, &failed); err != nil {
				return nil, fmt.Errorf("decoding the end of a session: %w", err)
			}
			err := failed.decode()
			if errors.Is(err, ErrStopping) || errors.Is(err, node.ErrInput) || errors.Is(err, ErrOldNode) {
				return nil, err
			}
			return nil, &WorkerError{Text: cmp.Or(p.lastLog, err.Error())}
		}
	}
}

// Close ends the session and kills its worker. It may be called twice.
func (p *Process) Close() { p.close() }
