package repair

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// drain is one run of Drainer.Drain.
type drain struct {
	*Drainer
	options api.DrainOptions
	report  func(api.DrainStatus)
	pinned  map[protocol.CID]int  // the requested whole copies
	pieces  []scheduler.Item      // of pinned spread content, that this node holds
	cached  map[protocol.CID]bool // the roots of the last inventory that nothing keeps
	// leasedFor has the jobs of each root in the last inventory that only the leases of jobs keep.
	leasedFor map[protocol.CID][]protocol.CID

	reclaiming atomic.Bool
	reclaimed  chan struct{} // closed when reclaim has finished

	mu      sync.Mutex // guards the fields below while copies are made in parallel
	status  api.DrainStatus
	roots   map[protocol.CID]*drainedRoot
	retries int // roots that were tried alone after their batch failed
	// withdrawn lists the roots of this pass that failed, and that their job no longer needs.
	withdrawn []protocol.CID
}

func (d *drain) run(ctx context.Context) error {
	if err := d.stopWork(ctx); err != nil {
		return err
	}
	d.enter(api.DrainTasks)
	d.Submitter.DetachAll(ctx)
	began := time.Now()
	outOfTime := func() bool { // a script's grace period must leave time for the later phases
		return d.options.Now && d.options.Timeout > 0 && time.Since(began) > d.options.Timeout/2
	}
	if err := d.await(ctx, func() bool { return d.status.Running == 0 || outOfTime() }); err != nil {
		return err
	}
	if err := d.awaitAcks(ctx, 0); err != nil {
		return err
	}
	d.enter(api.DrainLedger)
	d.handUsage(ctx)
	if err := d.readPins(ctx); err != nil { // before they are handed over
		return err
	}
	if err := d.sendLedgers(ctx); err != nil {
		return err
	}
	stranded, whyStranded := d.Worker.HandOverJobs(ctx, !d.options.Last, func(done, total int) {
		d.status.JobsDone, d.status.Jobs = done, total
		d.report(d.status)
	})
	if stranded == 0 && whyStranded != nil {
		return fmt.Errorf("draining the node: %w", whyStranded)
	}
	if err := d.handEntries(ctx); err != nil {
		return err
	}
	d.enter(api.DrainData)
	if err := d.Quiesce(ctx); err != nil {
		return err
	}
	if !d.options.Last { // a stopping node copies only what has no other holder
		d.Checkpoints.Prune(ctx)
	}
	if err := d.moveData(ctx); err != nil {
		return err
	}
	if stranded > 0 && d.status.Short == 0 {
		d.status.Why = whyStranded.Error()
	}
	d.status.Roots += stranded
	d.status.Short += stranded
	d.enter(api.DrainDone)
	return nil
}

// stopWork marks the node as draining before anything else, so that it stops coordinating jobs and
// its copies stop counting.
func (d *drain) stopWork(ctx context.Context) error {
	d.Loop.cfg.Logger.Info("draining")
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(d.cluster.SetDraining(true))
	d.Loop.refreshMembers()
	if err := d.Worker.Drain(ctx, d.options.Now); err != nil {
		return fmt.Errorf("draining the node: %w", err)
	}
	return nil
}

func (d *drain) enter(phase api.DrainPhase) {
	d.status.Phase = phase
	d.report(d.status)
}

// await polls the worker's backlog until done returns true.
func (d *drain) await(ctx context.Context, done func() bool) error {
	for {
		tasks, messages, err := d.Worker.Backlog(ctx)
		if err != nil {
			return fmt.Errorf("draining the node: %w", err)
		}
		if !d.options.Now {
			tasks += d.Processes()
		}
		d.status.Running, d.status.Unheard = tasks, messages
		d.report(d.status)
		if done() {
			return nil
		}
		if !lifetime.Sleep(ctx, drainPoll) {
			return ctx.Err()
		}
	}
}

// awaitAcks waits until at most limit messages are unacknowledged, or until there has been no
// progress for too long. The status reports what remains.
func (d *drain) awaitAcks(ctx context.Context, limit int) error {
	fewest, progressed, timeout := math.MaxInt, time.Now(), ackTimeout
	if d.options.Timeout > 0 { // leave time for the later phases
		timeout = min(timeout, d.options.Timeout/4)
	}
	return d.await(ctx, func() bool {
		if d.status.Unheard < fewest {
			fewest, progressed = d.status.Unheard, time.Now()
		}
		return d.status.Unheard <= limit || time.Since(progressed) > timeout
	})
}

// jobs returns the jobs whose data may have to be copied.
func (d *drain) jobs() ([]protocol.CID, error) {
	ids, err := d.Loop.cfg.Jobs.Bulky()
	if d.options.Last {
		d.Loop.read(func(_ time.Time, m *scheduler.Repair) {
			ids = slices.DeleteFunc(ids, func(id protocol.CID) bool { return m.Safe(string(id)) })
		})
	}
	return ids, err
}

// sendLedgers sends the ledgers of jobs to their new coordinators. That includes ended jobs, whose
// results may be requested later.
func (d *drain) sendLedgers(ctx context.Context) error {
	jobs, err := d.jobs()
	if err != nil {
		return err
	}
	var surveys []*scheduler.Survey
	for _, id := range jobs {
		item := scheduler.Item{Root: id, Kind: scheduler.ItemLedger, Copies: 1}
		surveys = append(surveys, &scheduler.Survey{Key: string(id), Items: []scheduler.Item{item}})
	}
	if d.options.Last {
		d.Loop.survey(ctx, surveys, d.successors(), 1)
		surveys = slices.DeleteFunc(surveys, func(s *scheduler.Survey) bool { return len(s.Holders[0]) > 0 })
	}
	for _, s := range surveys {
		if err := d.Worker.SendLedger(ctx, protocol.CID(s.Key)); err != nil {
			return fmt.Errorf("draining the node: %w", err)
		}
		if err := d.awaitAcks(ctx, maxUnacknowledged); err != nil {
			return err
		}
	}
	return d.awaitAcks(ctx, 0)
}

// handUsage sends the recorded hours, before the data can use up the time. It leaves most of that for the later phases.
func (d *drain) handUsage(ctx context.Context) {
	if d.options.Timeout > 0 {
		timed, cancel := context.WithTimeout(ctx, d.options.Timeout/8)
		defer cancel()
		ctx = timed
	}
	d.HandUsage(ctx, !d.options.Last)
}

// handCheckpoints sends the records of checkpoints, without which no node finds the content that moveData has
// copied. A stopping node makes no further copies, and is expected back, so a failure does not count.
func (d *drain) handCheckpoints(ctx context.Context) {
	if d.options.Last {
		if d.status.Short == 0 { // no node may give up an older checkpoint for one that it cannot fetch
			_, _ = d.Checkpoints.HandOver(ctx, false)
		}
		return
	}

	failed, why := d.Checkpoints.HandOver(ctx, true)
	if failed > 0 && d.status.Short == 0 {
		d.status.Why = why.Error()
	}
	d.status.Roots += failed
	d.status.Short += failed
}

// handKeys begins to pass on the keys of jobs, so that even a drain that runs out of time names the blocked ones. The
// function that it returns waits for that, and checks those jobs again, because they may have ended or found a node.
// It also tries again if jobs may have been missed.
func (d *drain) handKeys(ctx context.Context) (finish func()) {
	if d.options.Last { // a stopped node is expected back
		return func() {}
	}

	var blocked *api.BlockedJobs
	var missed error
	var wg sync.WaitGroup
	wg.Go(func() { blocked, missed = d.HandKeys(ctx) })
	return func() {
		wg.Wait()
		if blocked != nil || missed != nil {
			if still, err := d.HandKeys(ctx); ctx.Err() == nil {
				blocked, missed = still, err
			}
		}

		d.status.Blocked = blocked
		if missed != nil {
			d.status.KeysUnchecked = missed.Error()
		}
	}
}

// handRegisters moves the replicas of durable actors. Other failures take precedence in the status.
func (d *drain) handRegisters(ctx context.Context) {
	var why error
	d.status.Stranded, why = d.Registers.HandOver(ctx)
	if why != nil && d.status.Short+d.status.Uncommitted == 0 {
		d.status.Why = why.Error()
	}
}

// handVote passes the keys of the region on to other voters. Other failures take precedence in the status.
func (d *drain) handVote(ctx context.Context) {
	if err := d.Keys.HandOver(ctx); err != nil && d.status.KeysUnchecked == "" {
		d.status.VoteKept = err.Error()
	}
}

// handEntries copies names and pins to other nodes. It gives up if none remains, as when all
// nodes are stopped at once; the data phase then reports what is only here.
func (d *drain) handEntries(ctx context.Context) error {
	errAlone := errors.New("no other node stores data")
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	d.Loop.cfg.Group.Go(func() {
		for changed := d.cluster.Changed(); len(d.successors()) > 0; changed = d.cluster.Changed() {
			if !lifetime.Await(ctx, changed) {
				return
			}
		}
		cancel(errAlone)
	})
	err := d.Loop.cfg.Entries.HandAll(ctx)
	if errors.Is(context.Cause(ctx), errAlone) {
		return nil
	}
	return err
}
