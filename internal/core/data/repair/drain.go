package repair

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// drainPoll is how often a drain checks its progress.
	drainPoll = 25 * time.Millisecond
	// ackTimeout is how long a drain waits while no message is acknowledged. A coordinator with a
	// full disk never acknowledges any.
	ackTimeout = 10 * time.Second
	// heirsTimeout bounds the question which nodes go on with the open jobs.
	heirsTimeout = 5 * time.Second
	// maxUnacknowledged bounds the ledger messages that a drain has in flight.
	maxUnacknowledged = 512
)

// The reasons why a drain is interrupted.
var (
	errDrainTimeout  = errors.New("its time is up")
	errDrainCanceled = cause.Mark(errors.New("it was taken back into work"), cause.ErrDrainInterrupted)
	errDraining      = cause.Mark(errors.New("another command is draining it already"), cause.ErrDrainInterrupted)
)

// Worker is the part of a node that runs tasks and keeps ledgers. Its methods fail when the node
// stops.
type Worker interface {
	// Drain returns the queued tasks to their coordinators, and with now the running ones too.
	Drain(ctx context.Context, now bool) error
	Undrain(ctx context.Context) error
	// Backlog counts unreported tasks and unacknowledged messages.
	Backlog(ctx context.Context) (tasks, messages int, err error)
	// SendLedger sends a job's whole ledger to its coordinators until they acknowledge it.
	SendLedger(ctx context.Context, job protocol.CID) error
	// HandOverJobs gives other nodes the jobs that wait on disk, and those that are not Jobs.Bulky. Without forGood, one
	// other copy is enough. It returns how many have none, and why.
	HandOverJobs(ctx context.Context, forGood bool, progress func(done, total int)) (stranded int, why error)
	// NameHeirs records which nodes go on with the open jobs, so that this node waits for them after its next start.
	NameHeirs(ctx context.Context) error
}

// Entries is the replicated store of names and pins.
type Entries interface {
	Count() int
	// Changes grows whenever this node stores an entry.
	Changes() uint64
	List(ctx context.Context, space protocol.Space, prefix string) (map[string]*protocol.Entry, error)
	// HandAll returns when other nodes have every entry of this one.
	HandAll(ctx context.Context) error
}

// Submitter keeps the inputs of the jobs that this node has started before their commit.
type Submitter interface {
	// DetachAll copies their input files into the store, so that a restart can continue them.
	DetachAll(ctx context.Context)
	// CommitAll waits for an attempt to commit each of them, and returns an error for each that remains.
	CommitAll(ctx context.Context) (failures []error)
}

// Registers holds this node's replicas of the state of durable actors.
type Registers interface {
	// HandOver moves them to other nodes. It returns how many actors still lack a majority of their
	// replicas without this node, and why, if that is known.
	HandOver(ctx context.Context) (stranded int, why error)
}

// Keys is this node's part in keeping the keys of its region; see keystore.Store.
type Keys interface {
	Count() (int, error)
	HandOver(ctx context.Context) error
	Resume()
}

// Checkpoints holds this node's records of the checkpoints of scripts, and of the files that jobs inherit.
type Checkpoints interface {
	// HandOver sends them to the nodes that will be asked for them, and with makeCopies their content too. It
	// returns the number of jobs for which that has failed, and why.
	HandOver(ctx context.Context, makeCopies bool) (failed int, why error)
	// Prune drops the records that no job can use any more, and with them their leases.
	Prune(ctx context.Context)
	// IsCheckpoint reports whether a local root is a checkpoint, with or without a record.
	IsCheckpoint(ctx context.Context, root protocol.CID) bool
}

// DrainConfig holds the dependencies of a Drainer. Every field is required.
type DrainConfig struct {
	Loop      *Loop
	Worker    Worker
	Submitter Submitter
	// Processes counts the running workers of calls that end with the node: processes and Go functions. A drain
	// waits for them as it does for tasks.
	Processes   func() int
	Registers   Registers
	Keys        Keys
	Checkpoints Checkpoints
	// HandKeys passes the keys of jobs' variables on to other nodes. It returns the jobs that cannot run without this
	// node nevertheless, or nil. It also fails if it may have missed a job.
	HandKeys func(context.Context) (*api.BlockedJobs, error)
	// HandUsage sends the hours that this node has recorded to other nodes. Without forGood, the node is expected back.
	HandUsage func(ctx context.Context, forGood bool)
	// Quiesce waits for incoming copies, and pins legacy content, which other nodes would otherwise
	// keep only for a time.
	Quiesce func(context.Context) error
	// Leave makes the node leave the mesh.
	Leave func()
}

// Drainer takes a node out of service and copies its data to other nodes.
//
// Pins, job inputs and results get their requested copies, and logs and the intermediate results of open jobs
// get two. The intermediate results of ended jobs are left behind. If the other nodes have no room, even
// without their caches, the node returns to service. The shorter drain of a node that stops copies only the
// data that no other node has, and hashes no existing copies.
type Drainer struct {
	DrainConfig
	cluster *cluster.Cluster

	mu     sync.Mutex
	cancel context.CancelCauseFunc // of the drain in progress, if any
	done   chan struct{}           // closed when it ends
}

// NewDrainer returns a Drainer.
func NewDrainer(cfg DrainConfig) *Drainer {
	return &Drainer{DrainConfig: cfg, cluster: cfg.Loop.cfg.Cluster}
}

// begin registers a drain. Only one may run at a time.
func (d *Drainer) begin(ctx context.Context) (_ context.Context, end func(), _ error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cancel != nil {
		return nil, nil, fmt.Errorf("%w: %w", api.ErrNotDrained, errDraining)
	}
	ctx, d.cancel = context.WithCancelCause(ctx)
	d.done = make(chan struct{})
	return ctx, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.cancel(nil)
		d.cancel = nil
		close(d.done)
	}, nil
}

// Drain implements node.Node.Drain.
func (d *Drainer) Drain(ctx context.Context, o api.DrainOptions, report func(api.DrainStatus)) (api.DrainStatus, error) {
	if report == nil {
		report = func(api.DrainStatus) {}
	}
	if err := d.Loop.cfg.Group.Err(); err != nil {
		return api.DrainStatus{}, err
	}
	ctx, end, err := d.begin(ctx)
	if err != nil {
		return api.DrainStatus{}, err
	}
	defer end()
	if !o.Force && len(d.successors()) == 0 && d.hasData() {
		return api.DrainStatus{}, fmt.Errorf("%w: %w", api.ErrNotDrained, api.ErrNowhere)
	}
	if o.Timeout > 0 {
		timed, cancel := context.WithTimeoutCause(ctx, o.Timeout, errDrainTimeout)
		defer cancel()
		ctx = timed
	}
	run := &drain{
		Drainer: d, options: o, report: report, reclaimed: make(chan struct{}),
		status: api.DrainStatus{Phase: api.DrainTasks}, roots: map[protocol.CID]*drainedRoot{},
	}
	wasInService := !d.cluster.Leaving()
	finishKeys := run.handKeys(ctx)
	err = run.run(ctx)
	finishKeys()
	noRoom := err == nil && run.explainShortage(ctx)
	if err == nil {
		run.handCheckpoints(ctx)
	}
	failures := d.Submitter.CommitAll(ctx) // after the data, which may have no other copy
	run.status.Uncommitted = len(failures)
	if len(failures) > 0 && run.status.Why == "" && ctx.Err() == nil {
		run.status.Why = failures[0].Error()
	}
	if o.Last { // a stopped node is expected back
		d.nameHeirs(ctx)
	} else {
		run.handRegisters(ctx)
		run.handVote(ctx)
	}
	run.finishHandover()
	if err == nil && run.status.Undone() != "" {
		err = fmt.Errorf("%w: %s", api.ErrNotDrained, run.status.Undone())
	}
	if why := context.Cause(ctx); err != nil && why != nil {
		if !errors.Is(why, errDrainTimeout) && !errors.Is(why, errDrainCanceled) {
			return run.status, why
		}
		err = fmt.Errorf("%w: %w; %s", api.ErrNotDrained, why, run.status.Undone())
	}
	mayResume := wasInService && !o.Force && !o.Stay
	if noRoom && mayResume && ctx.Err() == nil { // the mesh still needs this node's copies
		failed := d.resume(ctx)
		run.status.Resumed = failed == nil
		return run.status, errors.Join(err, failed)
	}
	if errors.Is(err, errDrainCanceled) || err != nil && !o.Force {
		return run.status, err
	}
	if !o.Last {
		d.cluster.Marks().SetDrained(true)
	}
	if !o.Stay {
		run.status.Left = true
		d.Leave()
	}
	return run.status, nil
}

func (d *Drainer) hasData() bool {
	blocks, _ := d.Loop.cfg.Store.Stats()
	keys, err := d.Keys.Count()
	mayHaveKeys := keys > 0 || err != nil
	return blocks > 0 || d.Loop.cfg.Entries.Count() > 0 || mayHaveKeys
}

// nameHeirs also runs after the drain's time is up, because the other nodes go on with the jobs in any case.
func (d *Drainer) nameHeirs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), heirsTimeout)
	defer cancel()
	if err := d.Worker.NameHeirs(ctx); err != nil {
		d.Loop.cfg.Logger.Warn("failed to record which nodes go on with the open jobs", "error", err)
	}
}

// Undrain cancels a drain in progress and returns the node to service.
func (d *Drainer) Undrain(ctx context.Context) error {
	if err := d.Loop.cfg.Group.Err(); err != nil {
		return err
	}
	d.mu.Lock()
	cancel, done := d.cancel, d.done
	d.mu.Unlock()
	if cancel != nil {
		cancel(errDrainCanceled)
		if !lifetime.Await(ctx, done) {
			return ctx.Err()
		}
	}
	return d.resume(ctx)
}

// resume returns the node to service.
func (d *Drainer) resume(ctx context.Context) error {
	d.cluster.Marks().SetDrained(false)
	d.Keys.Resume()
	broadcast := d.cluster.SetDraining(false)
	if err := d.Worker.Undrain(ctx); err != nil {
		return fmt.Errorf("returning the node to service: %w", err)
	}
	broadcast()
	d.Loop.refreshMembers()
	d.Loop.cfg.Logger.Info("the node is back in service")
	return nil
}

// successors returns the nodes that can take over this node's data.
func (d *Drainer) successors() []peer.ID { return d.cluster.Others(d.cluster.Storing()) }
