package subprocess

import (
	"context"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/exec/redact"
	"github.com/meshnode/meshnode/protocol"
)

// loadTimeout limits the preparation of a program, such as compiling a module or copying files.
// Exceeding it is the host's failure.
const loadTimeout = 5 * time.Minute

// task is the parent's side of one run in one child.
type task struct {
	run     Run
	child   *child
	closing <-chan struct{}
	folder  string // a command's directory
	memory  memoryPlan

	lastFolder string // that of the child's previous command
	inputNames []byte // the content of a script's inputs frames

	started chan struct{} // closed when the program starts
	done    chan struct{} // closed when the child has sent its last frame
	credits chan struct{} // one token per input frame that may be sent

	stopOnce sync.Once
	stopped  chan struct{} // closed by stop
	cause    error         // why it was stopped; valid once stopped is closed
	enforcer sync.WaitGroup
	spared   atomic.Pointer[time.Time] // until when a stopped child is not killed

	log      *stream.HeadTail
	stderr   *redact.Writer // writes to log and to run.Err
	begun    time.Time
	printed  int64
	result   *taskResult
	reusable bool // the child can take another task
	lost     bool // the child died before the program started
}

func newTask(c *child, r Run, filesKey string, closing <-chan struct{}) *task {
	t := &task{run: r, child: c, memory: planMemory(&r), closing: closing, log: stream.NewHeadTail(r.Limits.Log),
		started: make(chan struct{}), done: make(chan struct{}), stopped: make(chan struct{}),
		credits: make(chan struct{}, window)}
	t.stderr = redact.NewWriter(t.logWriter(), r.Redact)
	for range window {
		t.credits <- struct{}{}
	}
	if r.Program.Kind == protocol.Exec {
		t.folder = c.dirs.next(c.own)
		t.lastFolder, c.folder, c.files = c.folder, t.folder, filesKey
	}
	return t
}

// execute runs the program, and returns once it has been cleaned up.
func (t *task) execute(ctx context.Context) (Report, error) {
	spec, err := t.spec()
	if err != nil {
		t.reusable = true
		return Report{}, err
	}
	var others sync.WaitGroup
	fed := make(chan bool, 1) // whether all input frames and their end were sent
	small := len(t.run.Batch) > 0
	if small {
		fed <- true
	} else {
		others.Go(func() { t.watch(ctx) })
		others.Go(func() { fed <- t.feed() })
	}

	sendErr := t.child.Send(frameTask, protocol.Encode(spec))
	stopWatching := func() {}
	if sendErr == nil {
		if small {
			t.begin()
			stopWatching = t.watchLater(ctx)
		}
		t.listen()
	}
	_ = t.stderr.Flush() // a failing observer does not fail the task
	took := time.Duration(0)
	if !t.begun.IsZero() {
		took = time.Since(t.begun)
	}
	close(t.done)
	if t.run.Ended != nil && !t.begun.IsZero() { // otherwise no input was read, and Run may retry
		t.run.Ended()
	}
	stopWatching()
	others.Wait()
	t.cleanUp(<-fed)
	report := Report{Log: t.log.Bytes(), Took: took}
	if t.result != nil {
		report.PeakMemory, report.CPUTime, report.FailedCommands = t.result.Peak, t.result.CPU, t.result.FailedCommands
		report.UsedNode = t.result.UsedNode
	}
	return report, t.err()
}

// logWriter returns the destinations of the program's standard error.
func (t *task) logWriter() io.Writer {
	if t.run.Err == nil {
		return t.log
	}
	return io.MultiWriter(t.log, t.run.Err)
}

func (t *task) spec() (taskSpec, error) {
	p := t.run.Program
	spec := taskSpec{Kind: p.Kind, Module: p.Module, Command: p.Command, Commands: p.Errands, Folder: t.folder,
		Linger: p.Linger, InPath: p.InPath, Stopped: p.Stopped,
		Memory: t.memory.limit, MemoryHint: t.memory.hint, Disk: t.run.Disk, Seed: t.run.Seed, Env: t.run.Env, Slots: t.run.Slots}
	spec.Sandbox = t.run.Sandbox
	spec.Redact = t.run.Redact
	spec.ScriptDir = t.run.ScriptDir
	spec.Batch = t.run.Batch
	spec.FileSet, spec.After, spec.Key, spec.Leftovers = t.run.FileSet, t.run.After, t.child.files, t.run.Leftovers
	// The child currently has the same working directory, but nothing guarantees that.
	var err error
	if spec.Module != "" {
		if spec.Module, err = filepath.Abs(spec.Module); err != nil {
			return spec, failure(protocol.FailHost, "finding the module: %v", err)
		}
	}
	if spec.Leftovers.Path != "" {
		if spec.Leftovers.Path, err = filepath.Abs(spec.Leftovers.Path); err != nil {
			return spec, failure(protocol.FailHost, "finding the directory of leftovers: %v", err)
		}
	}
	for _, f := range p.Files {
		if f.Path, err = filepath.Abs(f.Path); err != nil {
			return spec, failure(protocol.FailHost, "finding the file %s: %v", f.Name, err)
		}
		spec.Files = append(spec.Files, f)
	}
	return spec, nil
}

// stop stops the program. Only the first cause is kept.
func (t *task) stop(cause error) {
	t.stopOnce.Do(func() {
		t.cause = cause
		close(t.stopped)
		if t.run.Program.Kind != protocol.Exec {
			// Compiled code cannot be interrupted.
			t.child.kill()
			return
		}
		t.tell(frameStop)
		t.enforcer.Go(t.enforceStop)
	})
}

// watch stops the program on a timeout, on cancellation, or when the pool closes.
func (t *task) watch(ctx context.Context) {
	timer := time.NewTimer(loadTimeout)
	defer timer.Stop()
	late := failure(protocol.FailHost, "the program did not start within %v: loading it took too long on this machine", loadTimeout)
	begun := t.started
	var evicted <-chan *Error
	for {
		select {
		case <-begun:
			limit := t.run.Limits.Timeout
			late = failure(protocol.FailTime, "the program ran longer than its time limit of %v", limit)
			timer.Reset(limit - time.Since(t.begun))
			begun = nil
			var leave func()
			evicted, leave = t.joinBudget()
			defer leave()
		case err := <-evicted:
			if t.stop(err); t.run.Program.Errands { // the node needs the memory now
				t.tell(frameStop)
			}
			return
		case <-timer.C:
			t.stop(late)
			return
		case <-ctx.Done():
			t.stop(ctx.Err())
			return
		case <-t.closing:
			t.stop(ErrClosed)
			return
		case <-t.done:
			return
		}
	}
}

// watchLater calls watch after a delay, which spares a short command the goroutine. The caller must
// call wait after it closes t.done.
func (t *task) watchLater(ctx context.Context) (wait func()) {
	ended := make(chan struct{})
	timer := time.AfterFunc(firstSample, func() {
		defer close(ended)
		t.watch(ctx)
	})
	return func() {
		if !timer.Stop() {
			<-ended
		}
	}
}

// begin records that the program has started.
func (t *task) begin() {
	t.begun = time.Now()
	close(t.started)
	if t.run.Started != nil {
		t.run.Started(t.folder)
	}
}

// listen handles the child's frames until the task ends or the child dies.
func (t *task) listen() {
	for {
		kind, content, err := t.child.receive(t.child.received)
		if err != nil {
			return
		}
		switch kind {
		case frameStarted:
			if t.begun.IsZero() { // a duplicate frame must not crash the node
				t.begin()
			}
		case frameCredit:
			t.credit()
		case frameOutput:
			t.write(content)
		case frameLog:
			if t.run.RawErr != nil {
				_, _ = t.run.RawErr.Write(content)
			}
			_, _ = t.stderr.Write(content) // a failing observer does not fail the task
		case frameInputs, frameScript, frameEnding, frameExited:
			t.observe(kind, content)
		case frameResult:
			var r taskResult
			if protocol.Decode(content, &r) == nil {
				t.result = &r
			}
			return
		}
	}
}

// write forwards output, up to the limit.
func (t *task) write(content []byte) {
	if isClosed(t.stopped) && t.run.Script == nil { // a script's last words may belong to its checkpoint
		return
	}
	limit := t.run.Limits.Output
	over := t.printed+int64(len(content)) > limit
	if over {
		content = content[:limit-t.printed]
	}
	t.printed += int64(len(content))
	if t.run.Out != nil && len(content) > 0 {
		if _, err := t.run.Out.Write(content); err != nil {
			t.stop(err)
			return
		}
	}
	if over {
		t.stop(failure(protocol.FailOutput, "the program printed more than its limit of %d bytes", limit))
	}
}

// cleanUp decides whether the child can be reused. If not, it stops the child and removes what the
// child left behind.
func (t *task) cleanUp(fed bool) {
	if t.enforcer.Wait(); isClosed(t.stopped) || t.run.ScriptDir != "" {
		_ = t.child.in.SetWriteDeadline(time.Time{})
	}
	killed := t.cause != nil && t.run.Program.Kind != protocol.Exec
	if t.result != nil && fed && !t.result.Retire && !killed {
		t.reusable = true
		if t.run.Program.Kind == protocol.Wasm {
			t.child.used(t.run.Program.Module)
		}
		return
	}
	t.child.end()
	if t.folder != "" {
		killByDir(t.folder)
	}
	t.child.removeDirs(t.folder, t.lastFolder) // the child may have died before it had renamed the latter
}

// err returns the error for Run.
func (t *task) err() error {
	switch {
	case isClosed(t.stopped):
		return t.cause
	case t.result == nil:
		t.lost = t.begun.IsZero()
		return failure(protocol.FailHost, "the subprocess exited while running the program (%s)", t.child.exitDescription())
	case t.result.Kind == protocol.FailMemory:
		return t.memory.explain(&t.run, &Error{Kind: t.result.Kind, Text: t.result.Text})
	case t.result.Kind == "" && t.result.OverMemory:
		return t.memory.explain(&t.run, nil)
	case t.result.Kind != "":
		return &Error{Kind: t.result.Kind, Code: t.result.Code, Signal: t.result.Signal, Text: t.result.Text}
	}
	return nil
}
