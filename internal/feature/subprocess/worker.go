package subprocess

import (
	"bufio"
	"context"
	"io"
	"sync"
	"sync/atomic"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/protocol"
)

// workersPerSlot limits the workers that Borrow keeps, busy or idle. With one, two programs that run
// at the same time would stop each other's workers, and start a new one for almost every task.
const workersPerSlot = 2

// WorkerChunk is the largest payload that is handed over without waiting for a worker to read it.
const WorkerChunk = 256 << 10

// Worker is one long run of a command that exchanges frames on its standard input and output. It
// has the directory, sandbox and limits of any other command. Its methods are safe for concurrent
// use.
//
// A stream that has closed fails only once the command has exited, and then with the reason.
type Worker struct {
	Out *bufio.Reader // the command's standard output

	key    string // see Pool.Borrow
	in     *io.PipeWriter
	cancel context.CancelCauseFunc
	exited chan struct{}
	report Report // report and err are valid once exited is closed
	err    error

	suspension suspension
	mayKeep    atomic.Bool                  // see Keep
	saveMounts atomic.Pointer[func() error] // nil without mounts

	mu     sync.Mutex
	log    io.Writer
	pid    int           // of the child that runs the command, or 0 until that has started
	hosted func(pid int) // see SetHosted
}

// StartWorker starts a worker whose standard error goes to log. It is stopped when ctx ends. The
// function start gets a Run with only the streams, Hosted, Mounted, Ended and Immediate, and must fill in the rest.
func StartWorker(ctx context.Context, start Runner, log io.Writer) *Worker {
	ctx, cancel := context.WithCancelCause(ctx)
	theirIn, in := io.Pipe()
	out, theirOut := io.Pipe()
	w := &Worker{in: in, cancel: cancel, exited: make(chan struct{}), log: log}
	w.Out = bufio.NewReader(stream.Func(func(p []byte) (int, error) { return w.explain(out.Read(p)) }))
	hangUp := func() { // closing a pipe never fails
		_ = in.Close()
		_ = theirOut.Close()
	}
	r := Run{In: wholeFrames{theirIn}, Out: theirOut, Err: stream.Sink(w.writeLog), Hosted: w.host, Ended: hangUp, Immediate: true}
	r.Mounted = func(save func() error) { w.saveMounts.Store(&save) }
	w.suspension.stop = cancel
	r.suspension = &w.suspension
	go func() {
		defer close(w.exited)
		defer cancel(nil)
		defer hangUp()
		defer context.AfterFunc(ctx, hangUp)()
		w.report, w.err = start(ctx, r)
		if ctx.Err() != nil {
			w.err = context.Cause(ctx)
		}
	}()
	return w
}

// wholeFrames makes io.Copy move a frame in one write, instead of in pieces of 32 KiB.
type wholeFrames struct{ io.Reader }

func (r wholeFrames) WriteTo(w io.Writer) (int64, error) {
	return io.CopyBuffer(w, r.Reader, make([]byte, frame.HeaderSize+WorkerChunk))
}

// Write writes to the command's standard input. Concurrent writes do not mix.
func (w *Worker) Write(p []byte) (int, error) { return w.explain(w.in.Write(p)) }

// explain replaces the error of a stream with the reason for the command's exit.
func (w *Worker) explain(n int, err error) (int, error) {
	if err != nil {
		if _, err = w.Wait(); err == nil {
			err = Errorf(protocol.FailTrap, "the command exited before it had finished its task")
		}
	}
	return n, err
}

// SetLog redirects standard error, or drops it if log is nil. The earlier log gets no more writes.
func (w *Worker) SetLog(log io.Writer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log = log
}

func (w *Worker) writeLog(p []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.log != nil {
		_, _ = w.log.Write(p) // a failing observer does not stop the worker
	}
	return nil
}

// SetHosted is like Run.Hosted for the worker's borrower. It calls hosted at once if the command has started, and
// the earlier function no more. The argument may be nil.
func (w *Worker) SetHosted(hosted func(pid int)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hosted = hosted
	if hosted != nil && w.pid != 0 {
		hosted(w.pid)
	}
}

func (w *Worker) host(pid int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pid = pid
	if w.hosted != nil {
		w.hosted(pid)
	}
}

// Keep tells the next Pool.Return that the command has nothing to do between tasks. The pool then suspends it, and
// keeps the last such worker of a key for much longer than Config.Idle. It has an effect only if CanSuspend is true.
func (w *Worker) Keep() { w.mayKeep.Store(CanSuspend) }

// keptAs returns the key of an idle worker that costs no processor time, or "".
func (w *Worker) keptAs() string {
	if !w.suspension.isFrozen() {
		return ""
	}
	return w.key
}

// SaveMounts saves the files that the command has open in its mounts. Once the command has exited, it reports
// whether all that it wrote was saved. An error means that the command has been stopped.
func (w *Worker) SaveMounts() error {
	if save := w.saveMounts.Load(); save != nil {
		return (*save)()
	}
	return nil
}

// CloseInput ends the command's standard input, which asks it to exit.
func (w *Worker) CloseInput() { _ = w.in.Close() }

// Stop kills the command without waiting for it. A nil cause means context.Canceled.
func (w *Worker) Stop(cause error) { w.cancel(cause) }

// Exited returns a channel that is closed when the command has exited and been cleaned up.
func (w *Worker) Exited() <-chan struct{} { return w.exited }

// Wait waits for the command to exit. It returns the results of its run, except that the error of a
// worker that was stopped is the first cause.
func (w *Worker) Wait() (Report, error) {
	<-w.exited
	return w.report, w.err
}

// Borrow returns an idle worker with the same key, or else starts one. The key must identify
// everything that start gives to the command, and an empty key selects a worker that is not reused.
// Idle workers of other programs make room. The caller must pass the worker to Return.
func (p *Pool) Borrow(key string, start Runner, log io.Writer) (w *Worker, reused bool, err error) {
	leave, ok := p.group.Enter()
	if !ok {
		return nil, false, ErrClosed
	}
	defer leave()
	busy := int(p.borrowed.Add(1))
	if w, ok := p.takeWorker(key); ok {
		w.SetLog(log)
		return w, true, nil
	}
	p.workers.trim(workersPerSlot*p.cfg.Size - busy)
	w = StartWorker(p.group.Context(), start, log)
	w.key = key
	p.group.Go(func() { <-w.exited })
	return w, false, nil
}

// takeWorker returns an idle worker with the given key, ready for a task.
func (p *Pool) takeWorker(key string) (*Worker, bool) {
	for {
		w, ok := p.workers.take(func(w *Worker) bool { return w.key == key })
		if !ok || w.suspension.resume() {
			return w, ok
		}
		w.Stop(nil)
	}
}

// Return keeps a worker for another task, or stops it and waits until it has exited. Either way,
// the borrower's log gets no more writes.
func (p *Pool) Return(w *Worker, reusable bool) {
	w.SetLog(nil)
	w.SetHosted(nil)
	if reusable && w.key != "" {
		if w.mayKeep.Swap(false) {
			w.suspension.begin(p.cfg.Idle)
		}
		p.workers.put(w)
	} else {
		w.Stop(nil)
		<-w.exited
	}
	p.borrowed.Add(-1)
}
