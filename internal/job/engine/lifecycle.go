package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// sweepEvery is how often a node looks for expired jobs. Jobs are kept for days.
	sweepEvery = time.Minute
	// firstSweep is the delay of the first sweep, which also compares clocks. By then a new node has
	// neighbors.
	firstSweep = 5 * time.Second
	// strayEvery is the interval between searches for ledgers whose manifest is not on this node.
	// They consist of receipts that arrived with copies.
	strayEvery = 10 * time.Minute
	// maxStrays bounds the manifests that one such search requests from other nodes.
	maxStrays = 16
)

// ensureJob makes sure that a job is in the loop. It reads the manifest from disk, or fetches it
// from the peer that mentioned the job. It fails with errExpired.
func (e *Engine) ensureJob(ctx context.Context, id protocol.CID, from peer.ID) error {
	if m := e.manifest(id); m != nil {
		return e.verify.checkLife(id, m)
	}
	m, err := e.Replicas.Manifest(ctx, id, e.Cluster.Others([]peer.ID{from}))
	if err != nil {
		return err
	}
	if from != e.id { // the job's region and its submitter may be unknown here
		if err := e.Cluster.LearnRegion(ctx, e.Cluster.Home(m)); err != nil {
			return fmt.Errorf("job %s belongs to the region %s: %w", id, m.Region, err)
		}
		if len(e.Cluster.SignedRoles(m.Submitter)) == 0 {
			if err := e.Cluster.FetchChains(ctx, from, []peer.ID{m.Submitter}); err != nil {
				return err
			}
		}
	}
	return e.load(id, m)
}

// load adds a job to the loop, with the records that this node's disk has of it.
func (e *Engine) load(id protocol.CID, m *protocol.Manifest) error {
	if err := cmp.Or(e.Cluster.MaySubmit(m.Submitter), e.verify.checkLife(id, m)); err != nil {
		return err
	}
	// The work is not wasted if the requester gives up: its retry finds the job loaded.
	ctx := e.Group.Context()
	stored, err := e.Ledgers.Load(ctx, id)
	if err != nil {
		return err
	}
	if err := e.verify.storeInlined(ctx, stored); err != nil && ctx.Err() == nil {
		e.Logger.Error("failed to restore the results in a ledger", "job", id, "error", err)
	}
	loaded := false
	if err := e.do(ctx, func(now time.Time) { loaded = e.loop.loadJob(now, id, m, stored) }); err != nil {
		return fmt.Errorf("loading job %s: %w", id, err)
	}
	if !loaded {
		return rpc.WithCause(api.RefusedFull,
			fmt.Errorf("job %s was not accepted: this node already has %d unfinished jobs; "+
				"use another node, or wait until some of them end", id, maxJobs))
	}
	return nil
}

// loadArchived loads a job if it is in the archive, and reports whether it is now in the loop.
func (e *Engine) loadArchived(ctx context.Context, id protocol.CID) bool {
	if _, archived := e.archive.Lookup(id); !archived {
		return false
	}
	err := e.ensureJob(ctx, id, e.id)
	if err != nil && ctx.Err() == nil && !errors.Is(err, errExpired) {
		e.Logger.Warn("failed to load an ended job", "job", id, "error", err)
	}
	return err == nil
}

// withJob calls f in the loop if this node knows the job, and reports whether it did.
func (e *Engine) withJob(ctx context.Context, id protocol.CID, f func(now time.Time, j *job)) (found bool) {
	visit := func(now time.Time) {
		if j := e.loop.jobs[id]; j != nil {
			j.used, found = now, true
			f(now, j)
		}
	}
	if e.loop.do(ctx, visit) && !found && e.loadArchived(ctx, id) {
		e.loop.do(ctx, visit)
	}
	return found
}

// resume loads the jobs on disk that are not archived. It waits until the node is back in its mesh,
// because a node that is alone would take itself for the coordinator of every job.
func (e *Engine) resume(ctx context.Context) {
	defer close(e.resumed)
	for _, entry := range e.archive.Entries() {
		e.Repair.Track(e.endedGroup(entry.Job, entry.Region, entry.Copies, 0, time.Time{}))
	}
	// With nothing to load there is no reason to wait, and a new node may take long to join.
	if len(e.strays()) > 0 && lifetime.Await(ctx, e.Cluster.Ready()) {
		e.SampleClocks(ctx, e.Cluster.Sources(nil))
		e.loadStrays(ctx, 0)
	}
}

// strays returns the jobs that have a ledger on disk but are neither in the loop nor in the archive.
func (e *Engine) strays() []protocol.CID {
	jobs, err := e.Ledgers.Jobs()
	if err != nil {
		e.Logger.Error("failed to list the jobs on disk", "error", err)
	}
	return slices.DeleteFunc(jobs, func(id protocol.CID) bool {
		_, archived := e.archive.Lookup(id)
		return archived || e.manifest(id) != nil
	})
}

// loadStrays loads the strays, or deletes those that have expired. It requests up to fetches missing
// manifests from other nodes.
func (e *Engine) loadStrays(ctx context.Context, fetches int) {
	for _, id := range e.strays() {
		doc, err := e.Store.Get(ctx, id)
		if err != nil && fetches > 0 {
			fetches--
			_, _ = e.Replicas.Manifest(ctx, id, e.Cluster.Sources(nil)) // stores it, if any node has it
			doc, err = e.Store.Get(ctx, id)
		}
		if err != nil {
			continue // its expiry is unknown
		}
		m, err := protocol.OpenManifest(doc)
		switch {
		case err != nil:
		case e.life(m) == scheduler.Forgotten:
			e.delete(id)
		default:
			err = e.load(id, m)
		}
		if err != nil && ctx.Err() == nil {
			e.Logger.Info("failed to load a job from disk", "job", id, "error", err)
		}
	}
}

// sweep removes expired jobs until ctx is canceled.
func (e *Engine) sweep(ctx context.Context) {
	var searched time.Time
	var clocks clockSample
	for delay := firstSweep; lifetime.Sleep(ctx, delay); delay = sweepEvery {
		e.refreshClocks(ctx, &clocks)
		e.expire(ctx, e.Cluster.Clock.Now())
		if time.Since(searched) >= strayEvery {
			searched = time.Now()
			e.loadStrays(ctx, maxStrays)
		}
	}
}

// expire stops the tasks of jobs that may no longer run, and deletes the jobs that are to be
// forgotten at the given time. A later garbage collection removes their blocks.
func (e *Engine) expire(ctx context.Context, at time.Time) {
	forgotten := map[protocol.CID]bool{}
	for _, entry := range e.archive.Entries() {
		if at.After(scheduler.ForgetAt(entry.KeepUntil)) {
			forgotten[entry.Job] = true
		}
	}
	e.loop.do(ctx, func(now time.Time) {
		for id, j := range e.loop.jobs {
			life := scheduler.LifeOf(j.plan.Manifest, at)
			if life > scheduler.Running {
				e.loop.perform(now, e.loop.worker.Drop(id))
				e.loop.freeScratch(j)
			}
			if life == scheduler.Forgotten {
				forgotten[id] = true
			}
		}
		for id := range forgotten {
			e.loop.remove(id)
			e.loop.worker.Forget(id)
			e.loop.reconciler.Forget(id)
		}
	})
	for id := range forgotten {
		e.delete(id)
	}
}

// delete removes an expired job from the disk.
func (e *Engine) delete(id protocol.CID) {
	e.Repair.Forget(id)
	if err := errors.Join(e.archive.Remove(id), e.Ledgers.Delete(id)); err != nil {
		e.Logger.Error("failed to delete an expired job", "job", id, "error", err)
		return
	}
	e.Logger.Info("deleted an expired job", "job", id)
}
