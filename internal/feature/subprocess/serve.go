package subprocess

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
	"github.com/meshnode/meshnode/protocol"
)

// Kind is a kind of task that a child can run.
type Kind struct {
	Name string
	// NewHandler is called once in each child, with the directory in which all children cache
	// compiled code. It must be cheap, because the child may never get such a task.
	NewHandler func(cache string) Handler
}

// Handler runs the tasks of one kind in a child.
type Handler interface {
	// Run runs a task. A child runs one task at a time, always on the same goroutine.
	Run(t *Task) Result
	// Shutdown kills the processes of the running task and removes its files. It may be called at
	// any time from any goroutine, and the child exits when it returns.
	Shutdown()
}

// ServeIfChild runs tasks of the given kinds and exits if a pool started this process as a child.
// Otherwise it returns immediately. It must be the first call in main and TestMain, before anything is
// opened or started.
func ServeIfChild(kinds ...Kind) {
	cache := os.Getenv(childVar)
	if cache == "" {
		return
	}
	os.Unsetenv(childVar)
	handlers := map[string]Handler{}
	for _, k := range kinds {
		handlers[k.Name] = k.NewHandler(cache)
	}
	os.Exit(serve(handlers))
}

// server is the child's side of the protocol. One goroutine reads from the parent, and another runs
// tasks one at a time. A write to a parent that is gone is discarded, and the child exits soon afterward.
type server struct {
	*conn
	stdout, stderr io.Writer // the output and the log of the current task

	fds      fdsocket.Socket
	handlers map[string]Handler
	tasks    chan *Task
	free     chan []byte          // input buffers for reuse
	running  atomic.Pointer[Task] // nil between tasks
	exiting  sync.Once
}

func serve(handlers map[string]Handler) int {
	lowerPriority()
	preferOOMKill()
	adoptOrphans()
	closeOnExecAll()
	in, out := childPipe(3), childPipe(4)
	fds, err := fdsocket.Open(os.NewFile(5, "fd-socket"))
	if in == nil || out == nil || err != nil {
		fmt.Fprintf(os.Stderr, "%s is set, but no pool started this process: unset it\n", childVar)
		return 1
	}
	s := &server{fds: fds, handlers: handlers, tasks: make(chan *Task, 1), free: make(chan []byte, window+1)}
	// A writer may hold a lock that Shutdown needs, so it must not wait for the exit.
	exitSoon := sync.OnceFunc(func() { go s.shutdown() })
	s.conn = newConn(in, stream.Sink(func(frames []byte) error {
		if _, err := out.Write(frames); err != nil {
			exitSoon()
		}
		return nil
	}))
	s.stdout = s.writer(frameOutput)
	s.stderr = s.writer(frameLog)
	s.watchSignals()
	s.emit(frameHello, []byte(helloVersion))
	go s.listen()
	for t := range s.tasks {
		s.emit(frameResult, protocol.Encode(s.run(t)))
	}
	return 0
}

// childPipe takes over an inherited descriptor.
func childPipe(fd int) *os.File {
	if syscall.SetNonblock(fd, true) != nil {
		return nil
	}
	return os.NewFile(uintptr(fd), "parent")
}

// listen handles the parent's frames and never blocks on a task. If the parent is gone or violates
// the protocol, the child exits.
func (s *server) listen() {
	defer s.shutdown()
	var t *Task
	var orphaned *time.Timer // set between handOver and adopt
	for {
		kind, content, err := s.receive(s.buffer())
		if err != nil {
			return
		}
		switch {
		case kind == frameTask:
			if t, err = s.newTask(content); err != nil {
				return
			}
			s.tasks <- t
		case t == nil:
			return
		case kind == frameInput && !t.ended && len(t.input) < window:
			t.input <- content
			continue // the task now owns the buffer
		case kind == frameInputEnd && !t.ended:
			t.ended = true
			close(t.input)
		case kind == frameStop && !t.askedToStop:
			t.askedToStop = true
			t.halt()
		case kind == frameStop:
			if !lifetime.IsClosed(t.kill) {
				close(t.kill)
			}
		case kind == frameReturn && len(t.returned) == 0:
			t.returned <- bytes.Clone(content)
		case kind == frameConnect:
			t.acceptFile()
		case kind == frameFlush:
			lifetime.Signal(t.flushes)
		case kind == frameHandOver && orphaned == nil:
			orphaned = s.awaitAdoption(content)
		case kind == frameAdopt && orphaned != nil:
			orphaned.Stop()
			orphaned = nil
		default:
			return
		}
		s.recycle(content)
	}
}

// awaitAdoption answers frameHandOver. The child exits when the timer fires, even if its pipes are still open.
func (s *server) awaitAdoption(content []byte) *time.Timer {
	var grace time.Duration
	_ = protocol.Decode(content, &grace) // a malformed request ends the child at once
	go s.emit(frameKept, nil)
	return time.AfterFunc(grace, s.shutdown)
}

func (s *server) run(t *Task) Result {
	h := s.handlers[t.kind]
	if h == nil {
		return Failure(protocol.FailHost, "this program's subprocesses cannot run tasks of the kind %q", t.kind)
	}

	s.running.Store(t)
	result := h.Run(t)
	s.running.Store(nil)

	if _, signaled := t.Signaled(); signaled {
		result.blameSignal()
	}
	return result
}

// shutdown kills the task's processes, removes its directory and exits. Further callers wait for that exit. A
// handler may keep its lock after Shutdown, so two callers that visit the handlers in different orders would deadlock.
func (s *server) shutdown() {
	s.exiting.Do(func() {
		for _, h := range s.handlers {
			h.Shutdown()
		}
		os.Exit(0)
	})
}
