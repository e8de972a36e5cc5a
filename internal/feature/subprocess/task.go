package subprocess

import (
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/protocol"
)

// Settings are the parts of a Run that the child needs.
type Settings struct {
	Dir        string   // the directory to create and later remove; "" for a module
	Env        []string // see Run.Env
	Redact     []string // see Run.Redact
	Memory     int64    // the limit that the handler enforces
	MemoryHint string   // follows the message that Memory was exceeded
	// Cgroup, if set, has the run's limits. The handler starts its processes there.
	Cgroup *cgroup.Group
}

// Task is the child's side of one run, and a handler's only link to the parent. Sending to the parent
// never fails, because the child exits instead.
type Task struct {
	Settings
	// Stdout and Stderr do not buffer, so what a program has printed survives if the child is killed.
	Stdout, Stderr io.Writer

	server   *server                               // nil in RunInProcess
	emit     func(kind frame.Kind, content []byte) // sends a frame to the parent
	kind     string
	spec     []byte
	input    chan []byte   // closed at the end of input
	stop     chan struct{} // closed when the parent or a signal stops the task
	halt     func()        // closes stop
	kill     chan struct{} // closed when the parent stops it a second time
	returned chan []byte   // receives the reply when the parent has handled a call
	flushes  chan struct{} // see Flushes

	// These are owned by listen.
	ended       bool // input is closed
	askedToStop bool // the parent has sent a stop

	accept   atomic.Pointer[func(*os.File)] // see Listen
	signaled atomic.Pointer[time.Time]      // see Signaled
}

// newTask returns the task that a task frame describes.
func (s *server) newTask(content []byte) (*Task, error) {
	var f taskFrame
	if err := protocol.Decode(content, &f); err != nil {
		return nil, err
	}
	stop := make(chan struct{})
	return &Task{
		Settings: f.Settings, Stdout: s.stdout, Stderr: s.stderr, server: s, emit: s.emit, kind: f.Kind, spec: f.Spec,
		input: make(chan []byte, window), returned: make(chan []byte, 1), flushes: make(chan struct{}, 1),
		stop: stop, halt: sync.OnceFunc(func() { close(stop) }), kill: make(chan struct{}),
	}, nil
}

// Decode stores the task's Plan.Spec in v.
func (t *Task) Decode(v any) error { return protocol.Decode(t.spec, v) }

// Start tells the parent that the program has started. Its time limit and its input begin.
func (t *Task) Start() { t.emit(frameStarted, nil) }

// Input returns the program's standard input. If idle is set, a Read calls it before it waits.
func (t *Task) Input(idle func() error) io.Reader { return &input{s: t.server, t: t, idle: idle} }

// StartWithPipe is like Start, and gives the parent a duplicate of stdin to write the input to.
func (t *Task) StartWithPipe(stdin *os.File) {
	if t.server.fds.Send(stdin) != nil {
		t.Exit()
	}
	t.Start()
}

// AwaitPipe waits until the parent has written all input to the pipe, or done is closed.
func (t *Task) AwaitPipe(done <-chan struct{}) {
	select {
	case <-t.input:
	case <-done:
	}
}

// LastOutput returns a writer to standard output whose bytes wait for the next message to the parent,
// which is usually the result.
func (t *Task) LastOutput() io.Writer {
	return stream.Sink(func(b []byte) error { return t.server.Queue(frameOutput, b) })
}

// Stopping returns a channel that is closed when the parent or a signal stops the task.
func (t *Task) Stopping() <-chan struct{} { return t.stop }

// Stopped reports whether the parent or a signal has stopped the task.
func (t *Task) Stopped() bool { return lifetime.IsClosed(t.stop) }

// BeginGrace keeps the parent from killing the child during a grace period. The channel is closed if
// the parent ends that period early.
func (t *Task) BeginGrace(grace time.Duration) (aborted <-chan struct{}) {
	t.emit(frameGrace, protocol.Encode(grace))
	return t.kill
}

// Notify sends an event of any size to Plan.OnEvent. Calls of Notify and Call must not overlap, unless
// their events have at most ChunkSize bytes.
func (t *Task) Notify(event []byte) { t.sendEvent(frameEvent, event) }

// Call is like Notify, and returns the reply of Plan.OnEvent.
func (t *Task) Call(event []byte) (reply []byte) {
	t.sendEvent(frameCall, event)
	return <-t.returned
}

func (t *Task) sendEvent(last frame.Kind, event []byte) {
	for len(event) > ChunkSize {
		t.emit(frameEventPart, event[:ChunkSize])
		event = event[ChunkSize:]
	}
	t.emit(last, event)
}

// Exit shuts the handlers down and exits the child. The caller must hold no lock that Shutdown needs.
func (t *Task) Exit() { t.server.shutdown() }

// Result is how a task has ended. An empty Kind means success.
type Result struct {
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
	Commands       int               `cbor:"20,keyasint,omitempty"` // see Report.Commands
	Reason         string            `cbor:"21,keyasint,omitempty"` // see Report.Reason
	FailedStatus   int               `cbor:"60,keyasint,omitempty"` // see Report.FailedStatus
}

// Failure returns the result of a failed task.
func Failure(kind protocol.FailKind, format string, args ...any) Result {
	return Result{Kind: kind, Text: fmt.Sprintf(format, args...)}
}
