package subprocess

import (
	"bufio"
	"io"

	"github.com/meshnode/meshnode/internal/base/frame"
)

// The parent and the child exchange frames over two pipes.
//
//	parent: task; after started, one input per credit and then inputEnd;
//	        stop at any time between task and result
//	child:  hello with helloVersion, once; for each task: started, then output,
//	        log and one credit per input consumed, and finally result
//
// The next task follows the previous task's inputEnd. With InputPipe, there are no input frames.
// Instead, before started, the child passes the program's standard input through a [fdsocket.Socket],
// because frames would copy every byte three more times and wake the child for each one. With
// InputNone, there are no started, input or inputEnd frames.
//
// The child sends grace before it terminates a program, and a second stop ends the grace period. It
// may send event and call at any time, each after any number of eventPart. The parent answers a call
// with return. It answers mount and settle in the same way, and a FUSE device precedes mount in the
// socket. After listening, the parent may send connect, and a file precedes each in the socket. It may send
// flush, which the child answers with flushed while the program runs.
//
// The parent may send handOver, which the child answers with kept. The parent reads no further. The child exits
// unless adopt follows in time, which may come from another release; see handover.Format.
const (
	frameHello     frame.Kind = 'h'
	frameTask      frame.Kind = 't' // taskFrame
	frameInput     frame.Kind = 'i'
	frameInputEnd  frame.Kind = 'e'
	frameStop      frame.Kind = 'k'
	frameStarted   frame.Kind = 's'
	frameOutput    frame.Kind = 'o'
	frameLog       frame.Kind = 'l'
	frameCredit    frame.Kind = 'c'
	frameGrace     frame.Kind = 'g' // time.Duration
	frameEventPart frame.Kind = 'p'
	frameEvent     frame.Kind = 'n'
	frameCall      frame.Kind = 'x'
	frameMount     frame.Kind = 'm' // the index of a mount
	frameSettle    frame.Kind = 'u'
	frameListening frame.Kind = 'a'
	frameConnect   frame.Kind = 'y'
	frameFlush     frame.Kind = 'f'
	frameDirect    frame.Kind = 'D' // may precede frameFlushed; see program.Flushed
	frameFlushed   frame.Kind = 'd' // whether the output is whole
	frameHandOver  frame.Kind = 'w' // the time.Duration within which adopt must follow
	frameKept      frame.Kind = 'q'
	frameAdopt     frame.Kind = 'z'
	frameReturn    frame.Kind = 'v'
	frameResult    frame.Kind = 'r' // Result
)

const (
	// helloVersion is the content of the hello frame. It is checked because Config.Executable may
	// be a different version.
	helloVersion = "guest 17"
	// ChunkSize limits the content of input, output and log frames. It is large enough to amortize
	// the cost of a frame, and small enough to keep a task's memory low.
	ChunkSize = 128 << 10
	// maxOutputFrame has room for a chunk and the header that a report gives it.
	maxOutputFrame = ChunkSize + 16
	// window is the number of input frames in flight. The child's reader has room for all of them,
	// so it never blocks and always sees a stop frame.
	window = 4
	// maxFrame limits every frame. The largest is a task with the maximum number of files and long
	// paths.
	maxFrame = 2 << 20
	// PipeSize is large enough for both ends to work concurrently.
	PipeSize = 256 << 10
)

// taskFrame is the content of a task frame.
type taskFrame struct {
	_        struct{} `cbor:",toarray"`
	Kind     string
	Settings Settings
	Spec     []byte
}

// conn sends and receives frames. Any goroutine may send, but only one may receive.
type conn struct {
	*frame.Writer
	r *bufio.Reader
}

func newConn(r io.Reader, w io.Writer) *conn { return &conn{frame.NewWriter(w), bufio.NewReader(r)} }

// receive reads one frame into buf, or into a new buffer if buf is too small.
func (c *conn) receive(buf []byte) (frame.Kind, []byte, error) { return frame.Read(c.r, buf, maxFrame) }
