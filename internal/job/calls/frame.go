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

// Who speaks about calls does so in frames, between nodes and between a node and a client
// of it: a length in four bytes, big endian, of what follows; a byte that says what it is;
// and the rest.

// Kind is what a frame is.
type Kind byte

// What a caller's node says, and what it is told.
const (
	kindEngage    Kind = 'O' // protocol.Engage, first
	kindCall      Kind = 'C'
	kindTake      Kind = 'U' // give back the calls that have not begun
	kindTaken     Kind = 'A' // Back has been read: what comes behind is new
	kindReady     Kind = 'S' // a program has a slot and waits for calls
	kindReply     Kind = 'R' // to the first call that has none
	kindBack      Kind = 'B' // back
	kindLog       Kind = 'L'
	kindMessage   Kind = 'M' // for the program, or from it: what it says besides replies
	kindDisengage Kind = 'D' // protocol.Disengaged, last
)

const (
	lengthSize = 4
	// headroom is what stands beside the bytes of a call: the kind, and a number.
	headroom = 16
	// pieceSize is what is reserved at once for a frame that is yet to come.
	pieceSize = 1 << 20
	// readSize is what is read of a stream at once.
	readSize = 64 << 10
	// maxOut is how many bytes may wait to be written, before who has more waits.
	maxOut = 4 << 20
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

// readBytes reads n bytes, and reserves no more than twice what has come.
func readBytes(r io.Reader, n int) ([]byte, error) {
	var body []byte
	for len(body) < n {
		at := len(body)
		more := min(n-at, max(at, pieceSize))
		body = slices.Grow(body, more)[:at+more]
		if _, err := io.ReadFull(r, body[at:]); err != nil {
			return nil, fmt.Errorf("reading a frame: %w", err)
		}
	}
	return body, nil
}

// Outbox writes frames, several at once where they come faster than they go. Any goroutine
// may send.
type Outbox struct {
	mu     sync.Mutex // guards all below
	change *sync.Cond
	buf    []byte
	err    error // of writing, or errClosed
	busy   bool  // something is being written
}

var errClosed = errors.New("closed")

// NewOutbox returns an Outbox; Run writes what it is sent.
func NewOutbox() *Outbox {
	o := &Outbox{}
	o.change = sync.NewCond(&o.mu)
	return o
}

// Run writes to w until writing fails or Close is called. It returns what went wrong.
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
		if spare = out; cap(spare) > maxOut {
			spare = nil // one large frame is no reason to keep its room
		}
		o.busy = false
		if err != nil && o.err == nil {
			o.err = err
		}
		o.change.Broadcast()
	}
}

// Close ends Run, and whoever waits to send.
func (o *Outbox) Close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.err = errClosed
	}
	o.change.Broadcast()
}

// Send writes a frame, the parts one behind another. It waits while too much waits.
func (o *Outbox) Send(k Kind, parts ...[]byte) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.buf) > maxOut && o.err == nil {
		o.change.Wait()
	}
	return o.add(k, parts)
}

// Post is Send, but never waits: the caller knows a bound of its own.
func (o *Outbox) Post(k Kind, parts ...[]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	_ = o.add(k, parts) // who reads learns that the other side is gone
}

// Offer is Send, but drops the frame where that would wait.
func (o *Outbox) Offer(k Kind, parts ...[]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.buf) <= maxOut {
		_ = o.add(k, parts)
	}
}

func (o *Outbox) add(k Kind, parts [][]byte) error {
	if o.err != nil {
		return o.err
	}
	o.buf = appendFrame(o.buf, k, parts...)
	o.change.Broadcast()
	return nil
}

func appendFrame(dst []byte, k Kind, parts ...[]byte) []byte {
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

// Flush waits until all has been written.
func (o *Outbox) Flush() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for (len(o.buf) > 0 || o.busy) && o.err == nil {
		o.change.Wait()
	}
}

// back says how many calls of a stream a program has begun, or will: all behind these are
// the caller's again. Paused says that it takes none until it is ready once more.
type back struct {
	begun  uint64
	paused bool
}

func (b back) encode() []byte {
	out := binary.BigEndian.AppendUint64(nil, b.begun)
	if b.paused {
		return append(out, 1)
	}
	return append(out, 0)
}

func decodeBack(body []byte) (back, error) {
	if len(body) != 9 || body[8] > 1 {
		return back{}, fmt.Errorf("%w: of calls that are given back", errFrame)
	}
	return back{binary.BigEndian.Uint64(body), body[8] == 1}, nil
}
