package sshserver

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/protocol"
)

// Protocol names the resumable streams to a node's server. The caller sends a frame with a Request, and
// waits for an answer of one byte. SSH follows answerAdmitted.
const Protocol = protocol.AccessProtocol

const (
	frameRequest = frame.Kind('R')
	// frameDelegated carries a Request with For. A release that would ignore that field, and so apply the
	// worker's own rights, rejects the frame.
	frameDelegated = frame.Kind('D')
	maxRequest     = 256

	answerAdmitted    = 'y'
	answerNotRunning  = 'n'
	answerRefused     = 'r'
	answerRemoved     = 'x'
	answerBusy        = 'b'
	answerUnconfirmed = 'u'

	notMember = "this node is no longer a member of the mesh"

	// maxListed bounds the sessions in a Response.
	maxListed = 4096
)

var (
	// ErrNotRunning reports that a node does not run a task, or no longer does.
	ErrNotRunning = errors.New("the task does not run on that node")
	// ErrBusy reports that a member has reached MaxConnections.
	ErrBusy = fmt.Errorf("this member already has %d connections to the tasks of that node; close some", MaxConnections)
)

// Call asks a node whether it runs a task, and for the sessions in all its tasks of that job.
var Call = protocol.Call[Request, Response]{Number: 61, Name: "sessions"}

// Request names a task.
type Request struct {
	Job  protocol.CID `cbor:"1,keyasint"`
	Task protocol.Key `cbor:"2,keyasint"`
	Rank int          `cbor:"66,keyasint,omitempty"`
	// For is set if a task of that job calls; see Delegation.
	For protocol.CID `cbor:"67,keyasint,omitzero"`
}

func (q Request) frameKind() frame.Kind {
	if q.For.Defined() {
		return frameDelegated
	}
	return frameRequest
}

// Refusal returns the error for a caller that has no right to the task.
func (q Request) Refusal() error {
	if q.For.Defined() {
		return rights.NotDelegated(q.Job)
	}
	return rights.NotShared(q.Job)
}

// Bounded implements protocol.Question.
func (q Request) Bounded() bool { return q.Job.Defined() }

// Response is the response of Call.
type Response struct {
	protocol.Answerer
	Running  bool      `cbor:"2,keyasint,omitempty"`
	Sessions []Session `cbor:"4,keyasint,omitempty"`
	Closed   bool      `cbor:"5,keyasint,omitempty"` // the node has access turned off, and does not say what it runs
	// Delegations means that the node understands Request.For.
	Delegations bool `cbor:"6,keyasint,omitempty"`
}

// Bounded implements protocol.Answer.
func (a Response) Bounded() bool {
	return len(a.Sessions) <= maxListed && !slices.ContainsFunc(a.Sessions, func(s Session) bool {
		_, badID := peer.IDFromBytes([]byte(s.Member))
		_, badTime := s.Since.MarshalJSON()
		return badID != nil || badTime != nil || len(s.Kind) > protocol.MaxName
	})
}

// Session is a member's presence in a task.
type Session struct {
	Member peer.ID         `cbor:"1,keyasint"`
	Kind   api.SessionKind `cbor:"2,keyasint"`
	Task   protocol.Key    `cbor:"3,keyasint"`
	Since  time.Time       `cbor:"4,keyasint"`
}

// Enter asks the server at the other end of a stream for a task. If it succeeds, SSH follows. It fails
// with api.ErrNoAccess, ErrNotRunning, ErrBusy, ErrUnconfirmed and the errors of the stream.
func Enter(stream io.ReadWriter, q Request) error {
	// A busy server answers and closes the stream without reading, so an answer may follow a failed write.
	_, writeErr := stream.Write(frame.Append(nil, q.frameKind(), protocol.Encode(q)))
	var answer [1]byte
	if _, err := io.ReadFull(stream, answer[:]); err != nil {
		return cmp.Or(writeErr, err)
	}
	switch answer[0] {
	case answerAdmitted:
		return nil
	case answerNotRunning:
		return ErrNotRunning
	case answerBusy:
		return ErrBusy
	case answerUnconfirmed:
		return rights.ErrUnconfirmed
	case answerRemoved:
		return fmt.Errorf("%w: %s", api.ErrNoAccess, notMember)
	}
	return q.Refusal()
}

// readRequest may read beyond the request, since the caller sends no more before it has the answer.
func readRequest(r io.Reader) (q Request, err error) {
	kind, body, err := frame.Read(bufio.NewReader(r), nil, maxRequest)
	if err != nil {
		return q, err
	}
	if err := protocol.Decode(body, &q); err != nil {
		return q, err
	}
	if kind != q.frameKind() {
		return q, frame.ErrMalformed
	}
	return q, nil
}
