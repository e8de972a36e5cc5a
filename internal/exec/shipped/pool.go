package shipped

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/exec/subprocess"
)

// idleTimeout is how long a worker waits for another task of its job.
const idleTimeout = 10 * time.Second

// maxProcesses only guards against a caller without a limit. A node's slots limit its busy workers.
const maxProcesses = 1 << 14

// Call is one run of a function. The node and the worker both see it in this form.
type Call struct {
	Func         string
	Args         []byte
	Index, Tasks int // the task's index and the number of tasks in its stage
	Streams      []io.Reader
	// Beside opens the task's i-th side input.
	Beside   func(ctx context.Context, i int) (io.ReadCloser, error)
	Out, Log io.Writer
	// PeakMemory is set by Pool.Call. It is an estimate in bytes, or 0 if the call needed no more than
	// its worker already had.
	PeakMemory int64
}

// Executable says how to start a worker.
type Executable struct {
	// Key is equal for executables whose workers are interchangeable.
	Key  string
	Path string // absolute, and without symbolic links
	// Run has the worker's environment and its limits on memory and disk space.
	Run subprocess.Run
	// Confine puts the run in a sandbox, if the node has one; see tenant.Set.Confine.
	Confine func(*subprocess.Run) (release func(), err error)
}

// Pool runs calls in worker processes, and keeps idle ones for later calls.
type Pool struct {
	// children is separate from the pool that runs commands, so that idle workers block nothing.
	children *subprocess.Pool
	maxIdle  int
	running  sync.WaitGroup

	mu     sync.Mutex
	closed bool
	idle   []idleProcess // most recently used last
}

type idleProcess struct {
	*process
	key   string
	timer *time.Timer
}

// NewPool returns a pool that keeps at most maxIdle idle workers. It starts no processes.
func NewPool(cfg subprocess.Config, maxIdle int) *Pool {
	cfg.Size = maxProcesses
	return &Pool{children: subprocess.NewPool(cfg), maxIdle: maxIdle}
}

// Close stops all workers and waits for them. It may be called twice.
func (p *Pool) Close() error {
	p.mu.Lock()
	p.closed = true
	for len(p.idle) > 0 {
		p.remove(0).kill()
	}
	p.mu.Unlock()
	err := p.children.Close()
	p.running.Wait()
	return err
}

// Call runs a function of an executable. It returns
//
//   - ctx.Err() if ctx ends first, which kills the worker;
//   - the error of one of c's inputs or of its output;
//   - a *subprocess.Error with the code protocol.Unavailable if the executable does not start;
//   - another *subprocess.Error if the function or its process fails.
func (p *Pool) Call(ctx context.Context, e Executable, c *Call) error {
	for {
		w := p.take(e.Key)
		if w == nil {
			var err error
			if w, err = p.start(e); err != nil {
				return err
			}
		}
		reusable, err := w.call(ctx, c)
		if reusable {
			p.put(e.Key, w)
		}
		if !errors.Is(err, errStale) {
			return err
		}
	}
}

func (p *Pool) start(e Executable) (*process, error) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil, subprocess.ErrClosed
	}
	p.running.Add(1)
	p.mu.Unlock()
	return startProcess(p.children, e, p.running.Done), nil
}

// take removes and returns an idle worker, or nil.
func (p *Pool) take(key string) *process {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, w := range slices.Backward(p.idle) {
		if w.key == key {
			return p.remove(i)
		}
	}
	return nil
}

// put keeps a worker, at the expense of the one that has been idle for longest.
func (p *Pool) put(key string, w *process) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		w.kill()
		return
	}
	p.idle = append(p.idle, idleProcess{w, key, time.AfterFunc(idleTimeout, func() { p.expire(w) })})
	if len(p.idle) > p.maxIdle {
		p.remove(0).kill()
	}
}

// expire stops an idle worker, unless a call has just taken it.
func (p *Pool) expire(w *process) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.idle, func(idle idleProcess) bool { return idle.process == w }); i >= 0 {
		p.remove(i).kill()
	}
}

// remove removes and returns the i-th idle worker. The caller must hold mu.
func (p *Pool) remove(i int) *process {
	w := p.idle[i]
	w.timer.Stop()
	p.idle = slices.Delete(p.idle, i, i+1)
	return w.process
}
