package subprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/protocol"
)

// maxWaiting limits the runs that wait for their turn. Each is one of the caller's goroutines, so
// this only guards against a caller that has no limit itself.
const maxWaiting = 1 << 16

// keepFactor multiplies Config.Idle for the last child that has an owner's files, and for the last suspended worker
// of a program. The next run often follows an edit, which takes minutes. A new child would have to copy all files
// again, and a new worker to load its libraries.
const keepFactor = 30

// Config configures a pool. The zero value of a field selects its default.
type Config struct {
	Size       int           // runs at a time, apart from immediate ones; default: the number of cores
	Dir        string        // private scratch directory; default: under the user's cache directory
	Executable string        // must call ServeIfChild first; default: os.Executable()
	Idle       time.Duration // idle time after which a child or worker exits; default: 30 s
	Logger     *slog.Logger  // default: discard
	Confined   bool          // refuse commands without a sandbox
	Cgroups    *cgroup.Tree  // if set, holds the groups that Plan.OwnCgroup asks for
}

func (c Config) withDefaults() Config {
	if c.Size <= 0 {
		c.Size = runtime.NumCPU()
	}
	if c.Idle <= 0 {
		c.Idle = 30 * time.Second
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Pool hosts a node's child processes. Each run has a child to itself. Children are started on demand
// and kept warm, and so are the workers that run in them.
type Pool struct {
	cfg     Config
	group   *lifetime.Group // the runs, the workers, and the children that are exiting
	turns   chan struct{}   // holds a token for each run that is not immediate
	waiting atomic.Int64    // runs that have no token yet

	children idleList[*child]
	workers  idleList[*Worker]
	borrowed atomic.Int64 // workers that are busy

	mu   sync.Mutex
	dirs *poolDirs // created on first use
	// inherited holds the children of an earlier process that no run has taken yet, by their IDs.
	inherited map[int]*child
	hasKept   bool // a child outlives the pool, and needs its directory
}

// NewPool returns a pool. It starts no processes.
func NewPool(cfg Config) *Pool {
	cfg = cfg.withDefaults()
	p := &Pool{cfg: cfg, group: lifetime.NewGroup(), turns: make(chan struct{}, cfg.Size)}
	p.children.timeout = cfg.Idle
	p.children.keeps = func(c *child) string { return c.owner }
	p.children.extension = (keepFactor - 1) * cfg.Idle
	p.children.stop = func(c *child) { p.group.Go(c.end) }
	p.workers.timeout = cfg.Idle
	p.workers.keeps = (*Worker).keptAs
	p.workers.extension = (keepFactor - 1) * cfg.Idle
	p.workers.stop = func(w *Worker) { w.Stop(nil) }
	return p
}

// Size returns Config.Size.
func (p *Pool) Size() int { return p.cfg.Size }

// StopIdle stops the idle children, and with them removes the files that they keep from their last runs.
func (p *Pool) StopIdle() { p.children.trim(0) }

// Close fails all runs with ErrClosed, stops the workers and the children, and waits for them. It may
// be called twice.
func (p *Pool) Close() error {
	p.group.Stop()
	p.group.Wait() // no child becomes idle after this
	p.workers.trim(0)
	p.children.trim(0)
	p.group.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.dirs
	p.dirs = nil
	if p.hasKept && f != nil {
		return f.lock.Close() // the child's copy stays
	}
	return f.close()
}

// Run waits for its turn and runs one program, with In as its standard input and Out as its standard
// output. A program need not read all of its input. Run returns
//
//   - nil if the program exits with status 0;
//   - ctx.Err() if ctx ends first, which terminates the program;
//   - the error of In or Out, if either fails;
//   - ErrClosed if the pool is closed;
//   - handover.ErrKept if the program goes on for the node's next process;
//   - an *Error otherwise.
//
// All processes that a command started are killed when its task ends. Run waits for any Read or
// Write in progress, so an In or Out that can block must honor ctx itself.
func (p *Pool) Run(ctx context.Context, r Run) (Report, error) {
	if r.Program == nil {
		return Report{}, Errorf(protocol.FailHost, "the run has no program")
	}
	plan, err := r.Program.Plan()
	if err != nil {
		return Report{}, err
	}
	if p.cfg.Confined && !plan.isModule() && !plan.Sandbox.Confines() {
		return Report{}, Errorf(protocol.FailHost, "this node runs commands only in a sandbox")
	}
	if err := ctx.Err(); err != nil {
		return Report{}, err
	}
	leave, ok := p.group.Enter()
	if !ok {
		return Report{}, ErrClosed
	}
	defer leave()
	if !r.Immediate && r.Handover.Inherited() == nil { // an adopted script runs already
		if err := p.awaitTurn(ctx); err != nil {
			return Report{}, err
		}
		endTurn := sync.OnceFunc(func() { <-p.turns })
		defer endTurn()
		if r.Yielded != nil {
			defer context.AfterFunc(r.Yielded, endTurn)()
		}
	}
	r.Limits = program.WithDefaults(r.Limits)
	if earlier := r.Handover.Inherited(); earlier != nil {
		return p.adopt(ctx, r, plan, &earlier.Child)
	}
	for again := true; ; again = false {
		c, err := p.acquire(&plan)
		if err != nil {
			return Report{}, err
		}
		t := newRunning(c, r, plan, p.group.Context().Done())
		t.chooseDir()
		p.addCgroup(t)
		report, err := t.execute(ctx)
		p.release(t, err)
		if t.reusable {
			p.children.put(c)
		}
		// An idle child may have been killed, for example by the OOM killer. Nothing has been read
		// or written yet, so it is safe to retry with a new one.
		if !t.lost || !again {
			return report, err
		}
	}
}

// addCgroup gives t its own cgroup, if it asks for one and the pool has them.
func (p *Pool) addCgroup(t *running) {
	if !t.plan.OwnCgroup || p.cfg.Cgroups == nil {
		return
	}
	var err error
	if t.cgroup, err = p.cfg.Cgroups.NewGroup(t.memory.Bytes); err != nil {
		p.cfg.Logger.Warn("failed to create a task's cgroup; its memory is only sampled", "err", err)
	}
}

// release frees what the pool holds for a run that has returned outcome.
func (p *Pool) release(t *running, outcome error) {
	if errors.Is(outcome, handover.ErrKept) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.hasKept = true
		return
	}
	p.removeCgroup(t.cgroup)
}

func (p *Pool) removeCgroup(g *cgroup.Group) {
	if err := g.Remove(); err != nil {
		p.cfg.Logger.Warn("failed to remove a task's cgroup", "err", err)
	}
}

// awaitTurn adds a token to p.turns, in the order of its calls.
func (p *Pool) awaitTurn(ctx context.Context) error {
	defer p.waiting.Add(-1)
	if p.waiting.Add(1) > maxWaiting {
		return Errorf(protocol.FailHost, "%d programs are already waiting for a subprocess", maxWaiting)
	}
	select {
	case p.turns <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-p.group.Context().Done():
		return ErrClosed
	}
}

// takeIdle returns the idle child of the run's domain that suits it best. That is one with the run's files, then
// one with other files of their owner, and then one that loses nothing by the run.
func (p *Pool) takeIdle(plan *Plan) (*child, bool) {
	domain := plan.Sandbox.Domain()
	mayTake := func(c *child) bool { return c.domain == domain && (c.owner == "" || !plan.Aside) }
	for _, isPreferred := range []func(*child) bool{
		func(c *child) bool { return c.files == plan.Files && c.suits(plan.Module) },
		func(c *child) bool { return c.owner == plan.Owner && c.suits(plan.Module) },
		func(c *child) bool { return c.owner == "" && c.suits(plan.Module) },
		func(c *child) bool { return c.suits(plan.Module) },
		func(*child) bool { return true },
	} {
		if c, ok := p.children.take(func(c *child) bool { return mayTake(c) && isPreferred(c) }); ok {
			return c, true
		}
	}
	return nil, false
}

// acquire returns an idle child, or else starts one.
func (p *Pool) acquire(plan *Plan) (*child, error) {
	for p.group.Err() == nil {
		if plan.Network != nil {
			return p.start(plan)
		}
		c, ok := p.takeIdle(plan)
		switch {
		case !ok:
			p.children.trim(workersPerSlot * p.cfg.Size) // these serve other domains
			return p.start(plan)
		case !lifetime.IsClosed(c.done):
			return c, nil
		}
		c.end()
	}
	return nil, ErrClosed
}

func (p *Pool) start(plan *Plan) (c *child, err error) {
	dirs, err := p.prepare()
	if err == nil {
		c, err = startChild(p.cfg, dirs, plan.Sandbox, plan.Network)
	}
	if err != nil {
		return nil, Errorf(protocol.FailHost, "starting a subprocess: %v", err)
	}
	return c, nil
}

// prepare creates the pool's directories on first use.
func (p *Pool) prepare() (*poolDirs, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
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
