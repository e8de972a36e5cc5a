package ranks

import (
	"bufio"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/protocol"
)

// Protocol names the resumable streams between the nodes of ranks. The first frame says what a stream is for.
const Protocol = "/meshnode/ranks/1"

// The first frame of a stream.
const (
	frameSeat  frame.Kind = 'S' // seatRequest; the frames below follow
	frameEnter frame.Kind = 'E' // the name of an attempt; the answer is frameReady, and SSH follows
)

// Frames from the leader to a rank's node.
const (
	frameBegin   frame.Kind = 'b' // table: prepare the rank for a new attempt
	frameStart   frame.Kind = 's' // start its script
	frameFinish  frame.Kind = 'f' // let an idle rank succeed
	frameStop    frame.Kind = 't' // stop the rank, and still return its files
	frameAbort   frame.Kind = 'a' // stop the rank, whose files are not needed
	frameAskAge  frame.Kind = 'q' // send frameAge
	frameAskPart frame.Kind = 'p' // uint64: see checkpoint.Part.Ask; only after a framePart
)

// Frames from a rank's node to the leader.
const (
	frameReady   frame.Kind = 'R' // the rank has its files and its network
	frameStarted frame.Kind = 'T' // it can be entered
	frameReport  frame.Kind = 'D' // the next bytes of its report
	frameEarlier frame.Kind = 'O' // the next bytes of its restored standard output; before frameReady
	frameNote    frame.Kind = 'N' // a warning for the user
	framePart    frame.Kind = 'P' // checkpoint.Report, if table.Parts is set; the first precedes frameReady
	frameDone    frame.Kind = 'Z' // ending: the last frame of an attempt, except for frameAge
	frameAge     frame.Kind = 'A' // time.Duration: how long ago its script ended
)

// maxFrame limits a payload.
const maxFrame = 256 << 10

// seatRequest claims a seat that the sender holds.
type seatRequest struct {
	Job   protocol.CID `cbor:"1,keyasint"`
	Task  protocol.Key `cbor:"2,keyasint"`
	Seats uint64       `cbor:"3,keyasint"` // protocol.Attempt.ID
}

// table describes an attempt to one of its ranks.
type table struct {
	Try        int          `cbor:"1,keyasint"` // counts the attempts on the same seats, from 1
	Rank       int          `cbor:"2,keyasint"`
	Nodes      []peer.ID    `cbor:"3,keyasint"`           // by rank
	Checkpoint protocol.CID `cbor:"4,keyasint,omitzero"`  // the one that the first rank has restored
	Parts      bool         `cbor:"5,keyasint,omitempty"` // the leader accepts framePart
	Outputs    bool         `cbor:"6,keyasint,omitempty"` // it also accepts frameEarlier, and parts with outputs
}

// attemptName returns a name that no other attempt has.
func attemptName(q seatRequest, try int) string {
	return fmt.Sprintf("%s/%s/%x/%d", q.Job, q.Task, q.Seats, try)
}

// ending is how a rank has ended. Unless it was stopped or has a fault, its report is complete.
type ending struct {
	Stopped bool          `cbor:"1,keyasint,omitempty"` // before its script had ended
	Dropped bool          `cbor:"2,keyasint,omitempty"` // its node has learned that the job has ended
	Fault   *fault        `cbor:"3,keyasint,omitempty"`
	Peak    int64         `cbor:"4,keyasint,omitempty"`
	CPU     time.Duration `cbor:"5,keyasint,omitempty"`
}

// fault says why a node could not run its rank; see task.Failed. A script that fails is no fault.
type fault struct {
	Kind   protocol.FailKind `cbor:"1,keyasint"`
	Code   int               `cbor:"2,keyasint,omitempty"`
	Text   string            `cbor:"3,keyasint"`
	Lost   protocol.CID      `cbor:"4,keyasint,omitzero"`
	Memory int64             `cbor:"5,keyasint,omitempty"`
}

// link carries frames. It has one reader, and any number of writers.
type link struct {
	conn io.Closer
	in   *bufio.Reader
	out  *frame.Writer
	buf  []byte
}

func newLink(conn io.ReadWriteCloser) *link {
	return &link{conn: conn, in: bufio.NewReader(conn), out: frame.NewWriter(conn)}
}

// send ignores errors, because the link's reader finds that it has ended.
func (l *link) send(kind frame.Kind, payload []byte) { _ = l.out.Send(kind, payload) }

// receive returns the next frame, whose payload is valid until the next call.
func (l *link) receive() (kind frame.Kind, payload []byte, err error) {
	kind, l.buf, err = frame.Read(l.in, l.buf, maxFrame)
	return kind, l.buf, err
}

// abort ends the link at both ends, without waiting for the other.
func (l *link) abort() {
	if stream, ok := l.conn.(Stream); ok {
		stream.Abort()
	} else {
		_ = l.conn.Close() // closing a pipe never fails
	}
}

// frameWriter sends a stream in frames of one kind.
type frameWriter struct {
	*link
	kind frame.Kind
}

func (w frameWriter) Write(p []byte) (int, error) {
	for sent := 0; sent < len(p); sent += maxFrame {
		if err := w.out.Send(w.kind, p[sent:min(len(p), sent+maxFrame)]); err != nil {
			return sent, err
		}
	}
	return len(p), nil
}

func unexpected(kind frame.Kind) error {
	return fmt.Errorf("%w: its type is %q", frame.ErrMalformed, rune(kind))
}
