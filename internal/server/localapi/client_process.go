package localapi

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// Process is a call session with a single worker. It is not safe for concurrent use.
type Process struct {
	in      *bufio.Reader
	conn    io.WriteCloser
	lost    func(error) error // explains a failure of the connection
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
func (c *Client) OpenProcess(ctx context.Context, spec api.CallSpec) (*Process, error) {
	spec.Process, spec.Once = true, true
	body, _ := json.Marshal(spec) // cannot fail for strings and numbers
	conn, err := route.Calls.Call(ctx, c, route.None{})
	if err != nil {
		return nil, err
	}
	p := &Process{in: bufio.NewReader(conn), conn: conn, lost: func(err error) error { return c.Lost(ctx, err) }}
	p.send(route.FrameOpen, body)
	return p, nil
}

// send ignores errors. A node that refuses a session closes the connection, and the next read
// returns its reason.
func (p *Process) send(kind frame.Kind, parts ...[]byte) {
	_, _ = p.conn.Write(frame.Append(nil, kind, parts...))
}

// Call sends a call and returns its reply. The worker's messages until then are written to w. If
// the worker is gone, the error is a *WorkerError.
func (p *Process) Call(call []byte, w io.Writer) ([]byte, error) {
	p.calls++
	sent := make(chan struct{})
	go func() { // the node may not read until its messages have been read
		defer close(sent)
		p.send(route.FrameCall, route.EncodeID(p.calls), call)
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
		kind, body, err := route.ReadFrame(p.in)
		if err != nil {
			return nil, p.lost(err)
		}
		rest := body[min(route.IDSize, len(body)):]
		switch kind {
		case route.FrameReply:
			return rest, nil
		case route.FrameMessage:
			if _, err := w.Write(rest); err != nil {
				return nil, err
			}
		case route.FrameLog:
			var log route.LogFrame
			if json.Unmarshal(body, &log) == nil {
				p.lastLog = strings.TrimSpace(log.Text)
			}
		case route.FrameLeft, route.FrameGaveUp:
			var loss route.LossFrame
			if err := json.Unmarshal(rest, &loss); err != nil {
				return nil, fmt.Errorf("decoding the exit of a worker: %w", err)
			}
			return nil, &WorkerError{loss.Message, loss.Status == nil}
		case route.FrameOver:
			var failed route.ErrorBody
			if err := json.Unmarshal(body, &failed); err != nil {
				return nil, fmt.Errorf("decoding the end of a session: %w", err)
			}
			err := failed.Decode()
			if errors.Is(err, route.ErrStopping) || errors.Is(err, api.ErrInput) || errors.Is(err, route.ErrOldNode) {
				return nil, err
			}
			return nil, &WorkerError{Text: cmp.Or(p.lastLog, err.Error())}
		}
	}
}

// Close ends the session and kills its worker. It may be called twice.
func (p *Process) Close() { _ = p.conn.Close() }
