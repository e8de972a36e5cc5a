// Package resident keeps commands running between tasks, so that an interpreter starts and imports
// its libraries once per slot instead of once per task.
//
// A worker is one long run of a command. It receives tasks, reads their inputs and writes their
// output through frames on its standard streams; see docs/reference/programs.md. It has the
// directory, sandbox and memory limits of any other command.
//
// A Pool is safe for concurrent use. Each worker has one goroutine, which Close waits for.
package resident

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// idleTimeout is how long a worker waits for another task. It covers the pauses between the jobs
// of an iterative program.
const idleTimeout = 30 * time.Second

// workersPerSlot limits the workers of a node, busy or idle. With one, two programs that run at the
// same time would stop each other's workers, and start a new one for almost every task.
const workersPerSlot = 2

// Start runs a worker's command until it exits or ctx ends. It must use the streams and the Ended
// function of r, and fill in the rest.
type Start func(ctx context.Context, children *subprocess.Pool, r subprocess.Run) error

// Pool holds the workers of a node.
type Pool struct {
	slots    int
	children *subprocess.Pool
	ctx      context.Context // ends when the pool is closed
	cancel   context.CancelFunc
	running  sync.WaitGroup

	mu   sync.Mutex
	busy int
	idle []*worker // least recently used first
}

// NewPool returns a pool for a node with cfg.Size slots. It starts no processes.
func NewPool(cfg subprocess.Config) *Pool {
	p := &Pool{slots: max(1, cfg.Size)}
	cfg.Size = (workersPerSlot + 1) * p.slots // a worker may start while the one that it replaces is exiting
	p.children = subprocess.NewPool(cfg)
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Close stops all workers and waits for them. It may be called twice.
func (p *Pool) Close() error {
	p.mu.Lock()
	p.cancel()
	p.mu.Unlock()
	p.running.Wait()
	return p.children.Close()
}

// Run runs a task in an idle worker with the same key, or else in a new one. The key must identify
// everything that start gives to the command. An empty key selects a worker that is not reused.
//
// Run returns the error of ctx, of the task's streams or of start, or a *subprocess.Error.
func (p *Pool) Run(ctx context.Context, key string, start Start, t *Task) error {
	if t.Timeout > 0 {
		late := &subprocess.Error{Kind: protocol.FailTime, Text: "the program ran longer than its time limit of " + t.Timeout.String()}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, t.Timeout, late)
		defer cancel()
	}
	for {
		w, reused, err := p.acquire(key, start, t.Log)
		if err != nil {
			return err
		}
		s := &session{Task: t, worker: w, slots: p.slots}
		err = s.run(ctx)
		p.release(w, s.reusable && key != "")
		// An idle worker may have been killed, for example to free memory.
		if err == nil || !reused || t.Begun || ctx.Err() != nil {
			return err
		}
	}
}

// acquire returns an idle worker, or starts one. Idle workers of other programs make room for it.
// The worker's standard error goes to log.
func (p *Pool) acquire(key string, start Start, log io.Writer) (w *worker, reused bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return nil, false, subprocess.ErrClosed
	}
	p.busy++
	for i, w := range slices.Backward(p.idle) {
		if w.key == key {
			p.idle = slices.Delete(p.idle, i, i+1)
			w.timer.Stop()
			w.stderr.redirect(log)
			return w, true, nil
		}
	}
	for len(p.idle) > 0 && p.busy+len(p.idle) > workersPerSlot*p.slots {
		p.idle[0].timer.Stop()
		p.idle[0].stop()
		p.idle = slices.Delete(p.idle, 0, 1)
	}
	w, run := newWorker(p.ctx, key)
	w.stderr.redirect(log)
	p.running.Go(func() { run(p.children, start) })
	return w, false, nil
}

// release keeps a worker for another task, or stops it and waits until it has exited.
func (p *Pool) release(w *worker, reusable bool) {
	if !reusable {
		w.stop()
		<-w.exited
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.busy--; reusable {
		p.idle = append(p.idle, w)
		w.timer = time.AfterFunc(idleTimeout, func() { p.expire(w) })
	}
}

// expire stops an idle worker, unless a task has just taken it.
func (p *Pool) expire(w *worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.idle, w); i >= 0 {
		p.idle = slices.Delete(p.idle, i, i+1)
		w.stop()
	}
}
