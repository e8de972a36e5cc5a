package route

import (
	"bufio"
	"encoding/binary"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/protocol"
)

// The routes of pools.
var (
	// Calls opens a [pool session](pool.md#socket-protocol).
	Calls = upgrade[None]("POST /v1/calls", "meshnode-calls/1")
	// OfferPipe opens one end of a new [pipe](pool.md#pipes-between-workers), under an earlier
	// `?name=NAME` if that is given.
	OfferPipe = upgrade[Pipe]("POST /v1/pipes", "meshnode-pipe/1")
	// JoinPipe opens the other end of the pipe `?name=NAME`.
	JoinPipe = upgrade[Pipe]("POST /v1/pipes/join", OfferPipe.Protocol)
)

// Pipe names a pipe.
type Pipe struct {
	Name string `url:"name"`
}

// PipeNameHeader tells a client the name of the pipe that it has offered.
const PipeNameHeader = "Meshnode-Pipe"

// The frames of a pool session. The client sends FrameOpen through FrameMessage, and the node sends FrameMessage
// through FrameOver.
const (
	FrameOpen    frame.Kind = 'O' // api.CallSpec as JSON; the first frame
	FrameCall    frame.Kind = 'C' // call ID and payload
	FrameForget  frame.Kind = 'X' // call ID
	FrameEnd     frame.Kind = 'E'
	FrameCounts  frame.Kind = 'P' // CountsFrame
	FrameFirst   frame.Kind = 'F' // the call that each worker answers first
	FrameMessage frame.Kind = 'M' // program ID and a message to or from it
	FrameWorkers frame.Kind = 'W' // WorkersFrame
	FrameLeft    frame.Kind = 'G' // program ID and a LossFrame
	FrameReply   frame.Kind = 'R' // call ID and reply
	FrameGaveUp  frame.Kind = 'D' // call ID and a LossFrame
	FrameLog     frame.Kind = 'L' // LogFrame
	FrameOver    frame.Kind = 'Z' // ErrorBody; the last frame
)

// CallsVersion tells the Python package of 0.6.0 which features the node has.
// Version 2 has reservations and FrameCounts, and lets a worker that has started decline its node.
// Version 3 has FrameFirst.
const CallsVersion = 3

// The JSON payloads of frames.
type (
	WorkersFrame struct {
		Workers int      `json:"workers"`
		Nodes   []string `json:"nodes"`
		Version int      `json:"version"`
	}
	CountsFrame struct {
		Done   int64  `json:"done"`
		Total  int64  `json:"total"`
		Failed int64  `json:"failed,omitempty"`
		Error  string `json:"error,omitempty"`
	}
	LossFrame struct {
		Node      string `json:"node"`
		Status    *int   `json:"status"`
		Message   string `json:"message"`
		Log       string `json:"log"`
		Preempted bool   `json:"preempted,omitempty"`
	}
	LogFrame struct {
		Node string `json:"node"`
		Text string `json:"text"`
	}
)

// IDSize is the encoded size of a call ID or program ID.
const IDSize = 8

// EncodeID encodes a call ID or program ID.
func EncodeID(id uint64) []byte { return binary.BigEndian.AppendUint64(nil, id) }

// ReadFrame reads a frame of a pool session.
func ReadFrame(r *bufio.Reader) (frame.Kind, []byte, error) {
	return frame.Read(r, nil, protocol.MaxCall+2*IDSize)
}
