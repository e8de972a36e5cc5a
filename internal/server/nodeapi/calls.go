package nodeapi

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/core/pool/calls"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

// specDecoder decodes and checks an open frame. The function cleanUp must be called once the session
// has stored the files in spec.
type specDecoder func(r *http.Request, body []byte) (spec node.CallSpec, cleanUp func(), err error)

// decodeSpec decodes the open frame of the node's own user.
func decodeSpec(r *http.Request, body []byte) (spec node.CallSpec, cleanUp func(), err error) {
	if err := route.DecodeJSON(r, body, &spec); err != nil {
		return spec, nil, err
	}
	return spec, func() {}, route.Absolute(slices.Collect(maps.Values(spec.Files))...)
}

// handleCalls serves pool sessions.
func handleCalls(mux *http.ServeMux, n *node.Node, decode specDecoder) {
	route.Calls.Handle(mux, func(r *http.Request, _ route.None, accept route.Accept) error {
		conn, in, err := accept()
		if err != nil {
			return err
		}
		defer conn.Close()
		c := &callClient{out: frame.NewOutbox(), workersSent: make(chan struct{})}
		var writing sync.WaitGroup
		defer writing.Wait()
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		writing.Go(func() {
			defer cancel() // the client has stopped reading
			_ = c.out.Run(conn)
		})
		defer c.out.Close()
		if err := c.serve(r.WithContext(ctx), n, decode, in); err != nil && !errors.Is(err, calls.ErrEnded) {
			body, _ := route.EncodeError(r.Context(), err)
			c.sendJSON(route.FrameOver, nil, body)
		}
		c.out.Flush()
		return nil
	})
}

// serve runs the client's session until the client ends it. It returns the error that ended the
// session early, if any.
func (c *callClient) serve(r *http.Request, n *node.Node, decode specDecoder, in *bufio.Reader) error {
	ctx := r.Context()
	kind, body, err := route.ReadFrame(in)
	if err != nil {
		return nil // the client disconnected
	}
	if kind != route.FrameOpen {
		return fmt.Errorf("%w: the first frame must open a session", node.ErrInput)
	}
	spec, cleanUp, err := decode(r, body)
	if err != nil {
		return err
	}
	session, err := n.Calls(ctx, spec, c)
	cleanUp()
	if err != nil {
		return err
	}
	defer session.Close()
	select {
	case <-c.workersSent: // the workers frame must be the first that the client receives
	case <-session.Ended():
	}
	clientErr := make(chan error, 1)
	go func() { // exits when the connection is closed
		err := c.listen(session, in)
		clientErr <- err
		if err != nil || ctx.Err() == nil {
			go session.Close()
		}
	}()
	<-session.Ended()
	select {
	case err := <-clientErr:
		return err
	default:
		return session.Err()
	}
}

// callClient is the client side of a session's connection. It implements node.CallListener.
type callClient struct {
	out         *frame.Outbox
	once        sync.Once
	workersSent chan struct{}
}

// listen handles the client's frames until it disconnects or violates the protocol.
func (c *callClient) listen(session *node.CallSession, in *bufio.Reader) error {
	for {
		kind, body, err := route.ReadFrame(in)
		if err != nil {
			return nil
		}
		var id uint64
		if kind == route.FrameCall || kind == route.FrameForget || kind == route.FrameMessage {
			if len(body) < route.IDSize {
				return fmt.Errorf("%w: the frame is too short to hold an ID", node.ErrInput)
			}
			id = binary.BigEndian.Uint64(body)
		}
		switch kind {
		case route.FrameCall:
			if err := session.Call(id, body[route.IDSize:]); err != nil {
				if errors.Is(err, calls.ErrInvalidCall) {
					err = fmt.Errorf("%w: %w", node.ErrInput, err)
				}
				return err
			}
		case route.FrameFirst:
			session.SetFirstCall(body)
		case route.FrameForget:
			session.Forget(id)
		case route.FrameMessage:
			session.Message(id, body[route.IDSize:])
		case route.FrameCounts:
			var counts route.CountsFrame
			if err := json.Unmarshal(body, &counts); err != nil {
				return fmt.Errorf("%w: decoding the progress frame: %w", node.ErrInput, err)
			}
			session.SetProgress(counts.Done, counts.Total)
			session.SetFailures(counts.Failed, counts.Error)
		case route.FrameEnd:
			session.Finish()
		default:
			return fmt.Errorf("%w: unknown frame kind %q", node.ErrInput, kind)
		}
	}
}

func (c *callClient) sendJSON(kind frame.Kind, number []byte, v any) {
	b, _ := json.Marshal(v) // cannot fail for strings and numbers
	_ = c.out.Send(kind, number, b)
}

// Replied implements node.CallListener.
func (c *callClient) Replied(call uint64, reply []byte) {
	_ = c.out.Send(route.FrameReply, route.EncodeID(call), reply) // fails only if the client disconnected
}

// GaveUp implements node.CallListener.
func (c *callClient) GaveUp(call uint64, why calls.Loss) {
	c.sendJSON(route.FrameGaveUp, route.EncodeID(call), lossOf(why))
}

// Left implements node.CallListener.
func (c *callClient) Left(program uint64, why calls.Loss) {
	c.sendJSON(route.FrameLeft, route.EncodeID(program), lossOf(why))
}

func lossOf(l calls.Loss) route.LossFrame {
	return route.LossFrame{Node: l.Node, Status: l.Status, Message: l.Text, Log: string(l.Log), Preempted: l.Preempted}
}

// Messaged implements node.CallListener.
func (c *callClient) Messaged(program uint64, body []byte) {
	_ = c.out.Send(route.FrameMessage, route.EncodeID(program), body)
}

// Logged implements node.CallListener.
func (c *callClient) Logged(name string, text []byte) {
	c.sendJSON(route.FrameLog, nil, route.LogFrame{Node: name, Text: string(text)})
}

// Staffed implements node.CallListener.
func (c *callClient) Staffed(workers int, nodes []string) {
	c.sendJSON(route.FrameWorkers, nil, route.WorkersFrame{Workers: workers, Nodes: nodes, Version: route.CallsVersion})
	c.once.Do(func() { close(c.workersSent) })
}
