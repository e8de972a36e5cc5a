package calls

import (
	"bufio"
	"encoding/binary"
	"fmt"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/protocol"
)

// Calls travel in frames, both between nodes and between a node and its client.

// The frames between the caller's node and a worker's node.
const (
	kindEngage    frame.Kind = 'O' // protocol.Engage; the first frame
	KindCall      frame.Kind = 'C'
	kindRecall    frame.Kind = 'U' // return the calls that have not started
	kindReturnAck frame.Kind = 'A' // acknowledges kindReturn; later calls are new
	kindReady     frame.Kind = 'S' // the worker has a slot and accepts calls; see readsHeaders
	KindReply     frame.Kind = 'R' // answers the oldest unanswered call
	kindReturn    frame.Kind = 'B' // returnedCalls
	kindLog       frame.Kind = 'L'
	KindMessage   frame.Kind = 'M' // a message to or from the worker
	kindDisengage frame.Kind = 'D' // protocol.Disengaged; the last frame

	kindReplyPart frame.Kind = 'Q' // a leading part of the next reply
	kindWaits     frame.Kind = 'W' // the oldest unanswered call has subtasks

	// kindCancel says that a user has canceled the worker's calls; see cancel.go.
	kindCancel frame.Kind = 'X'

	// These have a flag as their body; see preempt.go.
	kindCanPreempt frame.Kind = 'P' // the waiting worker could start in the room of preemptible scripts
	kindUrge       frame.Kind = 'N' // a call needs it to
)

const (
	// headroom is the space for a number, in addition to the largest call.
	headroom = 16
	// readSize is the size of a stream's read buffer.
	readSize = 64 << 10
)

// readsHeaders is the body of kindReady. Without it, a caller of 0.6.0 would send no header before a call.
var readsHeaders = []byte{1}

// ReadFrame reads a frame that may hold a call.
func ReadFrame(r *bufio.Reader) (frame.Kind, []byte, error) {
	return frame.Read(r, nil, protocol.MaxCall+headroom)
}

// returnedCalls returns calls to the caller. The worker keeps the first begun calls of the stream, and the
// caller must reassign all later ones. If paused is set, the worker accepts no calls until it sends
// kindReady.
type returnedCalls struct {
	begun  uint64
	paused bool
}

func (b returnedCalls) encode() []byte {
	out := binary.BigEndian.AppendUint64(nil, b.begun)
	if b.paused {
		return append(out, 1)
	}
	return append(out, 0)
}

func decodeReturnedCalls(body []byte) (returnedCalls, error) {
	if len(body) != 9 || body[8] > 1 {
		return returnedCalls{}, fmt.Errorf("%w: invalid list of returned calls", frame.ErrMalformed)
	}
	return returnedCalls{binary.BigEndian.Uint64(body), body[8] == 1}, nil
}
