package shipped

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/protocol"
)

// version identifies the protocol. The executable and the node may be of different releases.
const version = "meshnode worker 1"

// The worker's descriptors, which command sets up.
const (
	inFD  = 3
	outFD = 4
	logFD = 5 // a copy of standard error, which stays open whatever the program does
)

// workerVar is set in the environment of a worker, to its memory limit in bytes or to 0.
const workerVar = "MESHNODE_WORKER"

// endOfLog is what the worker writes to its log after each call. The log has its own pipe, so the
// node could not otherwise tell which task a line belongs to.
const endOfLog = "\x00meshnode: end of the call\x01"

type frameKind byte

// Frames from the node.
const (
	frameCall frameKind = 'C' // a request
	frameData frameKind = 'D' // a chunk of an input
	frameLast frameKind = 'L' // the last chunk of an input, which may be empty
)

// Frames from the worker.
const (
	frameHello  frameKind = 'h' // version
	frameBegin  frameKind = 's' // the call has started
	frameOpen   frameKind = 'b' // opens a side input, which gets the next free input number
	frameRead   frameKind = 'r' // asks for one chunk of an input
	frameOutput frameKind = 'o'
	frameReply  frameKind = 'e' // a reply, which ends the call
)

const (
	headerSize = 9 // the kind, the number of an input, and the length of the content
	// chunkSize is the most data in a frame. A worker holds up to two chunks of each input.
	chunkSize = 128 << 10
	maxFrame  = 1 << 20
	// maxReplyText limits the log and the error in a reply, so that they fit in a frame.
	maxReplyText = maxFrame / 4
)

// request starts a call.
type request struct {
	Func    string `cbor:"1,keyasint"`
	Args    []byte `cbor:"2,keyasint"`
	Index   int    `cbor:"3,keyasint"`
	Tasks   int    `cbor:"4,keyasint"`
	Streams int    `cbor:"5,keyasint"` // they are the first inputs
}

// reply is the outcome of a call. An empty Kind means success.
type reply struct {
	Kind  protocol.FailKind `cbor:"1,keyasint"`
	Code  int               `cbor:"2,keyasint"`
	Error []byte            `cbor:"3,keyasint"` // not a string, because it need not be valid UTF-8
	// Log is what the function wrote to its own log. It holds counters, and is kept apart from what
	// the program prints so that an unfinished line cannot damage them.
	Log []byte `cbor:"4,keyasint"`
	// Peak is the worker's memory in bytes, if the call increased it, and otherwise 0.
	Peak int64 `cbor:"5,keyasint"`
}

type frame struct {
	kind    frameKind
	input   int
	content []byte
}

// appendTo appends the encoded frame to b.
func (f frame) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(append(b, byte(f.kind)), uint32(f.input))
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.content)))
	return append(b, f.content...)
}

// readFrame reads a frame. Its content is stored in buf if it fits.
func readFrame(r *bufio.Reader, buf []byte) (frame, error) {
	var header [headerSize]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return frame{}, err
	}
	input, size := binary.BigEndian.Uint32(header[1:]), binary.BigEndian.Uint32(header[5:])
	if size > maxFrame || input > maxInputs {
		return frame{}, fmt.Errorf("%w: a frame of %d bytes for input %d", errProtocol, size, input)
	}
	if int(size) > cap(buf) {
		buf = make([]byte, size)
	}
	_, err := io.ReadFull(r, buf[:size])
	return frame{frameKind(header[0]), int(input), buf[:size]}, err
}
