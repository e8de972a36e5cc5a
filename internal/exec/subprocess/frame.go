package subprocess

import (
	"bufio"
	"io"
	"time"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/protocol"
)

// The parent and the child exchange frames over two pipes.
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
//
// The child sends ending before it terminates a command, and a second stop ends the grace period. For a
// script, it also sends inputs and script before the start, ending after the exit, and then exited, which
// the parent answers with saved.
const (
	frameHello    frame.Kind = 'h'
	frameTask     frame.Kind = 't' // taskSpec
	frameInput    frame.Kind = 'i'
	frameInputEnd frame.Kind = 'e'
	frameStop     frame.Kind = 'k'
	frameStarted  frame.Kind = 's'
	frameOutput   frame.Kind = 'o'
	frameLog      frame.Kind = 'l'
	frameCredit   frame.Kind = 'c'
	frameInputs   frame.Kind = 'n' // a piece of ScriptStart.Inputs, separated by NUL bytes
	frameScript   frame.Kind = 'b' // ScriptStart
	frameEnding   frame.Kind = 'g' // ending
	frameExited   frame.Kind = 'x' // ScriptExit
	frameSaved    frame.Kind = 'v'
	frameResult   frame.Kind = 'r' // taskResult
)

const (
	// helloVersion is the content of the hello frame. It is checked because Config.Executable may
	// be a different version.
	helloVersion = "guest 12"
	// chunkSize limits the content of input, output and log frames. It is large enough to amortize
	// the cost of a frame, and small enough to keep a task's memory low.
	chunkSize = 128 << 10
	// maxOutputFrame has room for a chunk and the header that a report gives it.
	maxOutputFrame = chunkSize + 16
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
	Commands   bool                 `cbor:"9,keyasint,omitempty"`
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
	FileSet   string          `cbor:"44,keyasint,omitempty"`
	After     string          `cbor:"45,keyasint,omitempty"`
	Key       string          `cbor:"46,keyasint,omitempty"` // see Run.filesKey
	Leftovers Leftovers       `cbor:"47,keyasint,omitzero"`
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
	CPU            time.Duration     `cbor:"15,keyasint,omitempty"` // their processor time
	UsedNode       bool              `cbor:"16,keyasint,omitempty"` // see Report.UsedNode
}

// conn sends and receives frames. Any goroutine may send, but only one may receive.
type conn struct {
	*frame.Writer
	r *bufio.Reader
}

func newConn(r io.Reader, w io.Writer) *conn { return &conn{frame.NewWriter(w), bufio.NewReader(r)} }

// receive reads one frame into buf, or into a new buffer if buf is too small.
func (c *conn) receive(buf []byte) (frame.Kind, []byte, error) { return frame.Read(c.r, buf, maxFrame) }
