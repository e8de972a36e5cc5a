package calls

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// Calls travel in frames, both between nodes and between a node and its client. A frame is the
// four-byte big-endian length of the remainder, a type byte and the payload.

// Kind is the type of a frame.
type Kind byte

// The frames between the caller's node and a worker's node.
const (
	kindEngage    Kind = 'O' // protocol.Engage; the first frame
	kindCall      Kind = 'C'
	kindRecall    Kind = 'U' // return the calls that have not started
	kindReturnAck Kind = 'A' // acknowledges kindReturn; later calls are new
	kindReady     Kind = 'S' // the worker has a slot and accepts calls
	kindReply     Kind = 'R' // answers the oldest unanswered call
	kindReturn    Kind = 'B' // returnedCalls
	kindLog       Kind = 'L'
	kindMessage   Kind = 'M' // a message to or from the worker
	kindDisengage Kind = 'D' // protocol.Disengaged; the last frame
)

const (
	lengthSize = 4
	// headroom is the space for the type and a number, in addition to the largest call.
	headroom = 16
	// initialAlloc is the size of the first allocation for a frame that has yet to arrive.
	initialAlloc = 1 << 20
	// readSize is the size of a stream's read buffer.
	readSize = 64 << 10
	// maxBuffered is the number of buffered bytes above which Send blocks.
	maxBuffered = 4 << 20
)

var errFrame = errors.New("malformed frame")

// ReadFrame reads one frame.
func ReadFrame(r *bufio.Reader) (Kind, []byte, error) {
	var head [lengthSize + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	n := int64(binary.BigEndian.Uint32(head[:lengthSize])) - 1
	if n < 0 || n > protocol.MaxCall+headroom {
		return 0, nil, fmt.Errorf("%w: %d bytes, at most %d", errFrame, n, protocol.MaxCall)
	}
	body, err := readBytes(r, int(n))
	return Kind(head[lengthSize]), body, err
}

// readBytes reads n bytes. It allocates at most twice what it has received, so a false length is
// cheap.
func readBytes(r io.Reader, n int) ([]byte, error) {
	var body []byte
	for len(body) < n {
		at := len(body)
		more := min(n-at, max(at, initialAlloc))
		body = slices.Grow(body, more)[:at+more]
		if _, err := io.ReadFull(r, body[at:]); err != nil {
			return nil, fmt.Errorf("reading a frame: %w", err)
		}
	}
	return body, nil
}

// Outbox buffers frames and writes them in batches when they arrive faster than the writer accepts
// them. It is safe for concurrent use.
type Outbox struct {
	mu     sync.Mutex // guards all below
	change *sync.Cond
	buf    []byte
	err    error // the write error, or errClosed
	busy   bool  // a write is in progress
}

var errClosed = errors.New("closed")

// NewOutbox returns an empty Outbox. Nothing is written until Run is called.
func NewOutbox() *Outbox {
	o := &Outbox{}
	o.change = sync.NewCond(&o.mu)
	return o
}

// Run writes frames to w until a write fails or Close is called, and returns the error.
func (o *Outbox) Run(w io.Writer) error {
	var spare []byte
	o.mu.Lock()
	defer o.mu.Unlock()
	for {
		for len(o.buf) == 0 && o.err == nil {
			o.change.Wait()
		}
		if o.err != nil {
			return o.err
		}
		out := o.buf
		o.buf, o.busy = spare[:0], true
		o.mu.Unlock()
		_, err := w.Write(out)
		o.mu.Lock()
		if spare = out; cap(spare) > maxBuffered {
			spare = nil // do not keep the buffer of one large frame
		}
		o.busy = false
		if err != nil && o.err == nil {
			o.err = err
		}
		o.change.Broadcast()
	}
}

// Close stops Run and unblocks all senders.
func (o *Outbox) Close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.err = errClosed
	}
	o.change.Broadcast()
}

// Send queues a frame whose payload is the concatenation of parts. It blocks while the buffer is
// full.
func (o *Outbox) Send(k Kind, parts ...[]byte) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.buf) > maxBuffered && o.err == nil {
		o.change.Wait()
	}
	return o.add(k, parts)
}

// Post is like Send but never blocks. The caller must bound what it posts.
func (o *Outbox) Post(k Kind, parts ...[]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	_ = o.add(k, parts) // the reader reports that the peer is gone
}

// Offer is like Send but drops the frame if the buffer is full.
func (o *Outbox) Offer(k Kind, parts ...[]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.buf) <= maxBuffered {
		_ = o.add(k, parts)
	}
}

func (o *Outbox) add(k Kind, parts [][]byte) error {
	if o.err != nil {
		return o.err
	}
	o.buf = AppendFrame(o.buf, k, parts...)
	o.change.Broadcast()
	return nil
}

// AppendFrame appends a frame whose payload is the concatenation of parts.
func AppendFrame(dst []byte, k Kind, parts ...[]byte) []byte {
	n := 1
	for _, p := range parts {
		n += len(p)
	}
	dst = slices.Grow(dst, lengthSize+n)
	dst = append(binary.BigEndian.AppendUint32(dst, uint32(n)), byte(k))
	for _, p := range parts {
		dst = append(dst, p...)
	}
	return dst
}

// Flush waits until all queued frames have been written.
func (o *Outbox) Flush() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for (len(o.buf) > 0 || o.busy) && o.err == nil {
		o.change.Wait()
	}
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
		return returnedCalls{}, fmt.Errorf("%w: invalid list of returned calls", errFrame)
	}
	return returnedCalls{binary.BigEndian.Uint64(body), body[8] == 1}, nil
}
