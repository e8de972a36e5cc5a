package subprocess

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/protocol"
)

// ServeIfChild runs tasks and exits if a pool started this process as a child. Otherwise it returns
// immediately. It must be the first call in main and TestMain, before anything is opened or
// started.
func ServeIfChild() {
	cache := os.Getenv(childVar)
	if cache == "" {
		return
	}
	os.Unsetenv(childVar)
	os.Exit(serve(cache))
}

// server is the child's side of the protocol. One goroutine reads from the parent, and another runs
// tasks one at a time. No write to the parent fails, because the child exits instead.
type server struct {
	*conn
	stdout, stderr io.Writer // the output and the log of the current task

	fds   fdSocket
	cache string
	tasks chan *childTask
	free  chan []byte // input buffers for reuse

	// These are owned by the goroutine that runs tasks.
	wasm    *wasmRunner
	dir     taskDir
	batch   *bufio.Reader      // reads the input of a batch
	outputs [2][chunkSize]byte // buffers for a command's standard output and standard error

	mu       sync.Mutex   // guards the fields below
	folder   string       // the running command's directory, or the one kept for the next
	group    int          // its process group
	box      *sandbox.Box // its sandbox, if it has one
	helper   sandbox.Helper
	usedNode bool // see Report.UsedNode
}

// childTask is a task and its pending input.
type childTask struct {
	spec  taskSpec
	input chan []byte   // closed at the end of input
	stop  chan struct{} // closed when the parent stops the task
	kill  chan struct{} // closed when it does so again, which ends the grace period
	saved chan struct{} // receives a token when the parent is done with a script's directory
	ended bool          // owned by listen: input is closed
}

func serve(cache string) int {
	lowerPriority()
	preferOOMKill()
	adoptOrphans()
	closeOnExecAll()
	in, out := childPipe(3), childPipe(4)
	fds, err := openFDSocket(5)
	if in == nil || out == nil || err != nil {
		fmt.Fprintf(os.Stderr, "%s is set, but no pool started this process: unset it\n", childVar)
		return 1
	}
	s := &server{fds: fds, cache: cache, batch: bufio.NewReaderSize(nil, chunkSize),
		tasks: make(chan *childTask, 1), free: make(chan []byte, window+1)}
	s.conn = newConn(in, stream.Sink(func(frames []byte) error {
		if _, err := out.Write(frames); err != nil {
			s.shutdown()
		}
		return nil
	}))
	s.stdout, s.stderr = s.writer(frameOutput), s.writer(frameLog)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	go func() {
		<-signals
		s.shutdown()
	}()
	s.emit(frameHello, []byte(helloVersion))
	go s.listen()
	for t := range s.tasks {
		result := s.run(t)
		s.mu.Lock()
		result.UsedNode, s.usedNode = s.usedNode, false
		s.mu.Unlock()
		s.emit(frameResult, protocol.Encode(result))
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
	var t *childTask
	for {
		kind, content, err := s.receive(s.buffer())
		if err != nil {
			return
		}
		switch {
		case kind == frameTask:
			t = &childTask{input: make(chan []byte, window), stop: make(chan struct{})}
			t.kill, t.saved = make(chan struct{}), make(chan struct{}, 1)
			if protocol.Decode(content, &t.spec) != nil {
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
		case kind == frameStop && !isClosed(t.stop):
			close(t.stop)
		case kind == frameStop:
			if !isClosed(t.kill) {
				close(t.kill)
			}
		case kind == frameSaved && len(t.saved) == 0:
			t.saved <- struct{}{}
		default:
			return
		}
		s.recycle(content)
	}
}

func (s *server) run(t *childTask) taskResult {
	switch {
	case t.spec.Commands:
		return s.runBatch(t)
	case t.spec.Kind == protocol.Exec:
		return s.runExec(t)
	}
	if s.wasm == nil {
		w, err := newWasmRunner(s.cache, wasmEngine(os.Getenv(interpretVar) != ""))
		if err != nil {
			return failed(protocol.FailHost, "starting the wasm runtime: %v", err)
		}
		s.wasm = w
	}
	return s.runWasm(t)
}

func failed(kind protocol.FailKind, format string, args ...any) taskResult {
	return taskResult{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// shutdown kills the task's processes, removes its directory and exits.
func (s *server) shutdown() {
	s.mu.Lock() // never unlocked, so that nothing else can start
	killAll(s.group)
	if s.closeBox(); s.folder != "" {
		_ = workspace.RemoveAll(s.folder) // the pool tries again when it closes
	}
	os.Exit(0)
}
