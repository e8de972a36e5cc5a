package subprocess

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/protocol"
)

// The parent and the child exchange frames over two pipes. A frame is a type byte, a four-byte
// big-endian length and the content.
//
//	parent: task; after started, one input per credit and then inputEnd;
//	        stop at any time between task and result
//	child:  hello with helloVersion, once; for each task: started, then output,
//	        log and one credit per input consumed, and finally result
//
// The next task follows the previous task's inputEnd. A single command gets no input frames.
// Instead, before started, the child passes the command's standard input through the [fdSocket]. A
// batch whose input is in its task frame counts as started once that is sent, and has no
// started, input or inputEnd frames.
type frameType byte

const (
	frameHello    frameType = 'h'
	frameTask     frameType = 't' // taskSpec
	frameInput    frameType = 'i'
	frameInputEnd frameType = 'e'
	frameStop     frameType = 'k'
	frameStarted  frameType = 's'
	frameOutput   frameType = 'o'
	frameLog      frameType = 'l'
	frameCredit   frameType = 'c'
	frameResult   frameType = 'r' // taskResult
)

const (
	// helloVersion is the content of the hello frame. It is checked because Config.Executable may
	// be a different version.
	helloVersion = "guest 8"
	headerSize   = 5
	// chunkSize limits the content of input, output and log frames. It is large enough to amortize
	// the cost of a frame, and small enough to keep a task's memory low.
	chunkSize = 128 << 10
	// window is the number of input frames in flight. The child's reader has room for all of them,
	// so it never blocks and always sees a stop frame.
	window = 4
	// maxFrame limits every frame. The largest is a task with the maximum number of files and long
	// paths.
	maxFrame = 2 << 20
	// pipeSize is large enough for both ends to work concurrently.
	pipeSize = 256 << 10
)

// taskSpec is the content of a task frame.
type taskSpec struct {
	Kind       protocol.ProgramKind `cbor:"1,keyasint"`
	Module     string               `cbor:"2,keyasint"`
	Command    string               `cbor:"3,keyasint"`
	Files      []File               `cbor:"4,keyasint"`
	Memory     int64                `cbor:"5,keyasint"`
	Seed       [32]byte             `cbor:"6,keyasint"`
	Folder     string               `cbor:"7,keyasint"` // Exec: the directory to create and later remove
	Env        []string             `cbor:"8,keyasint"`
	Errands    bool                 `cbor:"9,keyasint,omitempty"`
	Linger     time.Duration        `cbor:"10,keyasint,omitempty"`
	InPath     bool                 `cbor:"11,keyasint,omitempty"`
	Stopped    time.Duration        `cbor:"12,keyasint,omitempty"`
	Slots      int                  `cbor:"13,keyasint,omitempty"`
	MemoryHint string               `cbor:"14,keyasint,omitempty"` // follows the message that Memory was exceeded
	Disk       int64                `cbor:"15,keyasint,omitempty"`

	Sandbox   *sandbox.Policy `cbor:"20,keyasint,omitempty"`
	Redact    []string        `cbor:"31,keyasint,omitempty"`
	ScriptDir string          `cbor:"42,keyasint,omitempty"` // see Run.ScriptDir
	Batch     []byte          `cbor:"43,keyasint,omitempty"` // see Run.Batch
}

// taskResult is the content of a result frame. An empty Kind means success.
type taskResult struct {
	Kind           protocol.FailKind `cbor:"1,keyasint"`
	Code           int               `cbor:"2,keyasint"`
	Text           string            `cbor:"3,keyasint"`
	Peak           int64             `cbor:"4,keyasint"`
	Retire         bool              `cbor:"5,keyasint"` // the child should not be used again
	Signal         int               `cbor:"6,keyasint,omitempty"`
	FailedCommands int               `cbor:"7,keyasint,omitempty"`  // shellcmd commands that failed
	OverMemory     bool              `cbor:"14,keyasint,omitempty"` // one of them exceeded the memory limit
}

// conn sends and receives frames. Any goroutine may send, but only one may receive.
type conn struct {
	r *bufio.Reader

	mu  sync.Mutex // guards the fields below
	w   io.Writer
	buf []byte // frames that are not written yet
}

func newConn(r io.Reader, w io.Writer) *conn {
	return &conn{r: bufio.NewReaderSize(r, 4<<10), w: w}
}

// send writes any queued frames and then this one with a single Write. It does not retain content.
func (c *conn) send(t frameType, content []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	frames := appendFrame(c.buf, t, content)
	c.buf = frames[:0]
	if _, err := c.w.Write(frames); err != nil {
		return fmt.Errorf("sending a %c frame: %w", t, err)
	}
	return nil
}

// queue keeps a frame for the next call of send, which saves waking the receiver.
func (c *conn) queue(t frameType, content []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.buf = appendFrame(c.buf, t, content)
}

func appendFrame(b []byte, t frameType, content []byte) []byte {
	b = binary.BigEndian.AppendUint32(append(b, byte(t)), uint32(len(content)))
	return append(b, content...)
}

// receive reads one frame into buf, or into a new buffer if buf is too small.
func (c *conn) receive(buf []byte) (frameType, []byte, error) {
	var header [headerSize]byte
	if _, err := io.ReadFull(c.r, header[:]); err != nil {
		return 0, nil, err
	}
	n := binary.BigEndian.Uint32(header[1:])
	if n > maxFrame {
		return 0, nil, fmt.Errorf("a frame of %d bytes, at most %d", n, maxFrame)
	}
	if int(n) > cap(buf) {
		buf = make([]byte, n)
	}
	buf = buf[:n]
	if _, err := io.ReadFull(c.r, buf); err != nil {
		return 0, nil, fmt.Errorf("reading a frame: %w", err)
	}
	return frameType(header[0]), buf, nil
}
