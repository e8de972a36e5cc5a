package subprocess

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// maxWaiting limits the runs that wait for a child. Each is one of the caller's goroutines, so this
// only guards against a caller that has no limit itself.
const maxWaiting = 1 << 16

// Config configures a pool. The zero value of a field selects its default.
type Config struct {
	Size       int           // maximum number of children; default: the number of cores
	Dir        string        // private scratch directory; default: under the user's cache directory
	Executable string        // must call ServeIfChild first; default: os.Executable()
	Idle       time.Duration // idle time after which a child exits; default: 30 s
	Logger     *slog.Logger  // default: discard
	Interpret  bool          // interpret modules even where wazero can compile them
	Confined   bool          // refuse commands without Run.Sandbox
}

func (c Config) withDefaults() Config {
	if c.Size <= 0 {
		c.Size = runtime.NumCPU()
	}
	if c.Idle <= 0 {
		c.Idle = 30 * time.Second
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// Pool runs programs in at most Config.Size children, which are started on
// demand and kept warm.
type Pool struct {
	cfg     Config
	closing chan struct{}
	starter *starter

	mu       sync.Mutex // guards all below
	closed   bool
	live     int           // children that are starting, running or exiting
	idle     []*child      // most recently used last
	waiting  []chan *child // FIFO; receiving nil permits starting a child
	dirs     *poolDirs     // created on first use
	children sync.WaitGroup
}

// NewPool returns a pool. It starts no processes.
func NewPool(cfg Config) *Pool {
	return &Pool{cfg: cfg.withDefaults(), closing: make(chan struct{}), starter: newStarter()}
}

// Close fails all runs with ErrClosed, stops the children and waits for them. It may be called
// twice.
func (p *Pool) Close() error {
	p.mu.Lock()
	if !p.closed {
		p.closed = true
		close(p.closing)
		for _, c := range p.idle {
			c.timer.Stop()
			go p.end(c)
		}
		p.idle = nil
	}
	p.mu.Unlock()
	p.children.Wait()
	p.starter.close()
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.dirs
	p.dirs = nil
	return f.close()
}

// Run waits for a child and runs one program in it, with In as its standard input and Out as its
// standard output. A program need not read all of its input. Run returns
//
//   - nil if the program exits with status 0;
//   - ctx.Err() if ctx ends first, which kills the program;
//   - the error of In or Out, if either fails;
//   - ErrClosed if the pool is closed;
//   - an *Error otherwise.
//
// All processes that a command started are killed when its task ends. Run waits for any Read or
// Write in progress, so an In or Out that can block must honor ctx itself.
func (p *Pool) Run(ctx context.Context, r Run) (Report, error) {
	if err := r.Program.check(); err != nil {
		return Report{}, err
	}
	if p.cfg.Confined && r.Program.Kind == protocol.Exec && r.Sandbox == nil {
		return Report{}, failure(protocol.FailHost, "this node runs commands only in a sandbox")
	}
	if len(r.Batch) > MaxBatch || len(r.Batch) > 0 && !r.Program.Errands {
		return Report{}, failure(protocol.FailHost, "a batch must have at most %d bytes, and a program that runs commands", MaxBatch)
	}
	r.Limits = withDefaults(r.Limits)
	for again := true; ; again = false {
		c, err := p.acquire(ctx, r.Program.Module)
		if err != nil {
			return Report{}, err
		}
		t := newTask(c, r, p.closing)
		report, err := t.execute(ctx)
		p.release(c, t.reusable)
		// An idle child may have been killed, for example by the OOM killer. Nothing has been read
		// or written yet, so it is safe to retry with a new one.
		if t.lost && again {
			continue
		}
		return report, err
	}
}

// acquire returns an idle child, preferably one that has compiled the module. Otherwise it starts a
// child or waits for one.
func (p *Pool) acquire(ctx context.Context, module string) (*child, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil, ErrClosed
	}
	if c := p.takeIdle(module); c != nil {
		p.mu.Unlock()
		return c, nil
	}
	if p.live < p.cfg.Size {
		p.grow()
		p.mu.Unlock()
		return p.start()
	}
	if len(p.waiting) >= maxWaiting {
		p.mu.Unlock()
		return nil, failure(protocol.FailHost, "%d programs are already waiting for a subprocess", maxWaiting)
	}
	turn := make(chan *child, 1)
	p.waiting = append(p.waiting, turn)
	p.mu.Unlock()
	select {
	case c := <-turn:
		return p.accept(c)
	case <-ctx.Done():
		p.giveUp(turn)
		return nil, ctx.Err()
	case <-p.closing:
		p.giveUp(turn)
		return nil, ErrClosed
	}
}

// accept returns the child that a waiter was given, or starts one if c is nil.
func (p *Pool) accept(c *child) (*child, error) {
	if c != nil {
		return c, nil
	}
	return p.start()
}

// giveUp removes a waiter from the queue. If it has already been served, giveUp passes that on.
func (p *Pool) giveUp(turn chan *child) {
	p.mu.Lock()
	if i := slices.Index(p.waiting, turn); i >= 0 {
		p.waiting = slices.Delete(p.waiting, i, i+1)
		p.mu.Unlock()
		return
	}
	p.mu.Unlock()
	if c := <-turn; c != nil {
		p.release(c, true)
	} else {
		p.shrink()
	}
}

// takeIdle removes and returns an idle child, or nil. The caller must hold mu.
func (p *Pool) takeIdle(module string) *child {
	for len(p.idle) > 0 {
		at := len(p.idle) - 1
		for i, c := range slices.Backward(p.idle) {
			if c.hasModule(module) {
				at = i
				break
			}
		}
		c := p.idle[at]
		p.idle = slices.Delete(p.idle, at, at+1)
		c.timer.Stop()
		if c.alive() {
			return c
		}
		go p.end(c)
	}
	return nil
}

// grow counts a child that is about to start. The caller must hold mu.
func (p *Pool) grow() {
	p.live++
	p.children.Add(1)
}

// shrink uncounts a child that has exited, and lets the first waiter start another.
func (p *Pool) shrink() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.children.Done()
	p.live--
	if len(p.waiting) > 0 && !p.closed {
		turn := p.waiting[0]
		p.waiting = slices.Delete(p.waiting, 0, 1)
		p.grow()
		turn <- nil
	}
}

// start starts the child that grow has counted.
func (p *Pool) start() (*child, error) {
	dirs, err := p.prepare()
	if err == nil {
		var c *child
		if c, err = startChild(p.cfg, p.starter, dirs); err == nil {
			p.cfg.Logger.Debug("subprocess started", "pid", c.pid())
			return c, nil
		}
	}
	p.shrink()
	if errors.Is(err, ErrClosed) {
		return nil, err
	}
	return nil, failure(protocol.FailHost, "starting a subprocess: %v", err)
}

// prepare creates the pool's directories on first use.
func (p *Pool) prepare() (*poolDirs, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, ErrClosed
	}
	if p.dirs != nil {
		return p.dirs, nil
	}
	dir := p.cfg.Dir
	if dir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return nil, fmt.Errorf("no scratch directory is configured, and there is no default: %w", err)
		}
		dir = filepath.Join(cache, "meshnode", "guest")
	}
	f, err := openPoolDirs(dir)
	p.dirs = f
	return f, err
}

// release takes a child back after a task.
func (p *Pool) release(c *child, reusable bool) {
	p.mu.Lock()
	if !reusable || p.closed || !c.alive() {
		p.mu.Unlock()
		p.end(c)
		return
	}
	defer p.mu.Unlock()
	if len(p.waiting) > 0 {
		turn := p.waiting[0]
		p.waiting = slices.Delete(p.waiting, 0, 1)
		turn <- c
		return
	}
	p.idle = append(p.idle, c)
	c.timer = time.AfterFunc(p.cfg.Idle, func() { p.expire(c) })
}

// expire stops an idle child, unless a run has just taken it.
func (p *Pool) expire(c *child) {
	p.mu.Lock()
	at := slices.Index(p.idle, c)
	if at < 0 {
		p.mu.Unlock()
		return
	}
	p.idle = slices.Delete(p.idle, at, at+1)
	p.mu.Unlock()
	p.end(c)
}

func (p *Pool) end(c *child) {
	c.end()
	p.cfg.Logger.Debug("subprocess exited", "pid", c.pid())
	p.shrink()
}
