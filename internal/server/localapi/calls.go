package localapi

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/meshnode/meshnode/internal/pool/calls"
	"github.com/meshnode/meshnode/node"
)

// Caller opens pool sessions, in which workers on many nodes answer calls.
type Caller interface {
	Calls(ctx context.Context, spec node.CallSpec, to node.CallListener) (*node.CallSession, error)
}

// callsUpgrade is the Upgrade header value of the framed protocol in docs/reference/pool.md.
const callsUpgrade = "meshnode-calls/1"

// Frame kinds. The client sends frameOpen through frameMessage, and the node sends frameMessage
// through frameOver.
const (
	frameOpen    calls.Kind = 'O' // node.CallSpec as JSON; the first frame
	frameCall    calls.Kind = 'C' // call ID and payload
	frameForget  calls.Kind = 'X' // call ID
	frameEnd     calls.Kind = 'E'
	frameCounts  calls.Kind = 'P' // countsFrame
	frameMessage calls.Kind = 'M' // program ID and a message to or from it
	frameWorkers calls.Kind = 'W' // workersFrame
	frameLeft    calls.Kind = 'G' // program ID and a lossFrame
	frameReply   calls.Kind = 'R' // call ID and reply
	frameGaveUp  calls.Kind = 'D' // call ID and a lossFrame
	frameLog     calls.Kind = 'L' // logFrame
	frameOver    calls.Kind = 'Z' // errorBody; the last frame
)

// callsVersion tells a client which features the node has, since earlier nodes ignore unknown fields.
// Version 2 has reservations and frameCounts, and lets a worker that has started decline its node.
const callsVersion = 2

type (
	workersFrame struct {
		Workers int      `json:"workers"`
		Nodes   []string `json:"nodes"`
		Version int      `json:"version"`
	}
	countsFrame struct {
		Done  int64 `json:"done"`
		Total int64 `json:"total"`
	}
	lossFrame struct {
		Node    string `json:"node"`
		Status  *int   `json:"status"`
		Message string `json:"message"`
		Log     string `json:"log"`
	}
	logFrame struct {
		Node string `json:"node"`
		Text string `json:"text"`
	}
)

// idSize is the encoded size of a call ID or program ID.
const idSize = 8

// specDecoder decodes and checks an open frame. The function cleanUp must be called once the session
// has stored the files in spec.
type specDecoder func(body []byte) (spec node.CallSpec, cleanUp func(), err error)

// decodeSpec decodes the open frame of the node's own user.
func decodeSpec(r *http.Request, body []byte) (spec node.CallSpec, cleanUp func(), err error) {
	if err := decodeRequest(r, body, &spec); err != nil {
		return spec, nil, err
	}
	for _, path := range spec.Files {
		if err := absolute(path); err != nil {
			return spec, nil, err
		}
	}
	return spec, func() {}, nil
}

func (s *Server) callSession(w http.ResponseWriter, r *http.Request) {
	s.runCallSession(w, r, func(body []byte) (node.CallSpec, func(), error) { return decodeSpec(r, body) })
}

func (s *Server) runCallSession(w http.ResponseWriter, r *http.Request, decode specDecoder) {
	if !requireUpgrade(w, r, callsUpgrade) {
		return
	}
	conn, in, ok := upgrade(w, r, callsUpgrade)
	if !ok {
		return
	}
	defer conn.Close()
	c := &callClient{out: calls.NewOutbox(), staffed: make(chan struct{})}
	var writing sync.WaitGroup
	defer writing.Wait()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	writing.Go(func() {
		defer cancel() // the client has stopped reading
		_ = c.out.Run(conn)
	})
	defer c.out.Close()
	if err := s.serveCalls(ctx, c, decode, in); err != nil && !errors.Is(err, calls.ErrEnded) {
		body, _ := encodeError(stopCause(r, err))
		c.sendJSON(frameOver, nil, body)
	}
	c.out.Flush()
}

// serveCalls runs a client's session until the client ends it. It returns the error that ended the
// session early, if any.
func (s *Server) serveCalls(ctx context.Context, c *callClient, decode specDecoder, in *bufio.Reader) error {
	kind, body, err := calls.ReadFrame(in)
	if err != nil {
		return nil // the client disconnected
	}
	if kind != frameOpen {
		return fmt.Errorf("%w: the first frame must open a session", node.ErrInput)
	}
	spec, cleanUp, err := decode(body)
	if err != nil {
		return err
	}
	session, err := s.node.Calls(ctx, spec, c)
	cleanUp()
	if err != nil {
		return err
	}
	defer session.Close()
	select {
	case <-c.staffed: // the workers frame must be the first that the client receives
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
	out     *calls.Outbox
	once    sync.Once
	staffed chan struct{}
}

// listen handles the client's frames until it disconnects or violates the protocol.
func (c *callClient) listen(session *node.CallSession, in *bufio.Reader) error {
	for {
		kind, body, err := calls.ReadFrame(in)
		if err != nil {
			return nil
		}
		var id uint64
		if kind == frameCall || kind == frameForget || kind == frameMessage {
			if len(body) < idSize {
				return fmt.Errorf("%w: the frame is too short to hold an ID", node.ErrInput)
			}
			id = binary.BigEndian.Uint64(body)
		}
		switch kind {
		case frameCall:
			if err := session.Call(id, body[idSize:]); err != nil {
				if errors.Is(err, calls.ErrInvalidCall) {
					err = fmt.Errorf("%w: %w", node.ErrInput, err)
				}
				return err
			}
		case frameForget:
			session.Forget(id)
		case frameMessage:
			session.Message(id, body[idSize:])
		case frameCounts:
			var counts countsFrame
			if err := json.Unmarshal(body, &counts); err != nil {
				return fmt.Errorf("%w: decoding the progress frame: %w", node.ErrInput, err)
			}
			session.SetProgress(counts.Done, counts.Total)
		case frameEnd:
			session.Finish()
		default:
			return fmt.Errorf("%w: unknown frame kind %q", node.ErrInput, kind)
		}
	}
}

func (c *callClient) sendJSON(kind calls.Kind, number []byte, v any) {
	b, _ := json.Marshal(v) // cannot fail for strings and numbers
	_ = c.out.Send(kind, number, b)
}

func encodeID(id uint64) []byte { return binary.BigEndian.AppendUint64(nil, id) }

// Replied implements node.CallListener.
func (c *callClient) Replied(call uint64, reply []byte) {
	_ = c.out.Send(frameReply, encodeID(call), reply) // fails only if the client disconnected
}

// GaveUp implements node.CallListener.
func (c *callClient) GaveUp(call uint64, why calls.Loss) {
	c.sendJSON(frameGaveUp, encodeID(call), lossOf(why))
}

// Left implements node.CallListener.
func (c *callClient) Left(program uint64, why calls.Loss) {
	c.sendJSON(frameLeft, encodeID(program), lossOf(why))
}

func lossOf(l calls.Loss) lossFrame { return lossFrame{l.Node, l.Status, l.Text, string(l.Log)} }

// Messaged implements node.CallListener.
func (c *callClient) Messaged(program uint64, body []byte) {
	_ = c.out.Send(frameMessage, encodeID(program), body)
}

// Logged implements node.CallListener.
func (c *callClient) Logged(name string, text []byte) {
	c.sendJSON(frameLog, nil, logFrame{name, string(text)})
}

// Staffed implements node.CallListener.
func (c *callClient) Staffed(workers int, nodes []string) {
	c.sendJSON(frameWorkers, nil, workersFrame{workers, nodes, callsVersion})
	c.once.Do(func() { close(c.staffed) })
}
