package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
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

// sweeper keeps the loop and the disk in line: it loads the jobs that are only on disk, and deletes those
// that have expired. One goroutine calls resume and then run.
//
// A ledger whose manifest is unknown is never deleted, because its expiry is unknown too. Clocks are
// compared before a sweep if the last sample is stale, so that expiry follows the mesh's time.
type sweeper struct {
	*loader
	resumed chan struct{} // closed when the open jobs on disk have been loaded
}

// resume loads the jobs on disk that are not archived. It waits until the node is back in its mesh,
// because a node that is alone would take itself for the coordinator of every job.
func (s *sweeper) resume(ctx context.Context) {
	defer close(s.resumed)
	for _, entry := range s.archive.Entries() {
		s.Repair.Track(s.endedGroup(entry.Job, entry.Region, entry.Copies, 0, time.Time{}))
	}
	// With nothing to load there is no reason to wait, and a new node may take long to join.
	if len(s.strays()) > 0 && lifetime.Await(ctx, s.Cluster.Ready()) {
		s.loop.clocks.sample(ctx, s.Cluster.Sources(nil))
		s.loadStrays(ctx, 0)
	}
}

// strays returns the jobs that have a ledger on disk but are neither in the loop nor in the archive.
func (s *sweeper) strays() []protocol.CID {
	jobs, err := s.Ledgers.Jobs()
	if err != nil {
		s.Logger.Error("failed to list the jobs on disk", "error", err)
	}
	return slices.DeleteFunc(jobs, func(id protocol.CID) bool {
		_, archived := s.archive.Lookup(id)
		return archived || s.manifest(id) != nil
	})
}

// loadStrays loads the strays, or deletes those that have expired. It requests up to fetches missing
// manifests from other nodes.
func (s *sweeper) loadStrays(ctx context.Context, fetches int) {
	for _, id := range s.strays() {
		doc, err := s.Store.Get(ctx, id)
		if err != nil && fetches > 0 {
			fetches--
			_, _ = s.Replicas.Manifest(ctx, id, s.Cluster.Sources(nil)) // stores it, if any node has it
			doc, err = s.Store.Get(ctx, id)
		}
		if err != nil {
			continue // its expiry is unknown
		}
		m, err := s.Cluster.Seen.OpenManifest(doc)
		switch {
		case err != nil:
		case s.life(m) == scheduler.Forgotten:
			s.delete(id)
		default:
			err = s.load(id, m, s.id)
		}
		if err != nil && ctx.Err() == nil {
			s.Logger.Info("failed to load a job from disk", "job", id, "error", err)
		}
	}
}

// run removes expired jobs until ctx is canceled.
func (s *sweeper) run(ctx context.Context) {
	var searched time.Time
	var clocks clockComparison
	for delay := firstSweep; lifetime.Sleep(ctx, delay); delay = sweepEvery {
		s.loop.clocks.refresh(ctx, &clocks)
		s.expire(ctx, s.Cluster.Clock.Now())
		if time.Since(searched) >= strayEvery {
			searched = time.Now()
			s.loadStrays(ctx, maxStrays)
		}
	}
}

// expire stops the tasks of jobs that may no longer run, and deletes the jobs that are to be
// forgotten at the given time. A later garbage collection removes their blocks.
func (s *sweeper) expire(ctx context.Context, at time.Time) {
	forgotten := map[protocol.CID]bool{}
	for _, entry := range s.archive.Entries() {
		if at.After(scheduler.ForgetAt(entry.KeepUntil)) {
			forgotten[entry.Job] = true
		}
	}
	s.loop.Do(ctx, func(now time.Time) {
		for id, j := range s.loop.jobs {
			life := scheduler.LifeOf(j.plan.Manifest, at)
			if life > scheduler.Running {
				s.loop.perform(now, s.loop.worker.Drop(id))
				s.loop.freeScratch(j)
			}
			if life == scheduler.Forgotten {
				forgotten[id] = true
			}
		}
		for id := range forgotten {
			s.loop.remove(id)
			s.loop.worker.Forget(id)
			s.loop.reconciler.Forget(id)
		}
	})
	for id := range forgotten {
		s.delete(id)
	}
}

// delete removes an expired job from the disk.
func (s *sweeper) delete(id protocol.CID) {
	s.Repair.Forget(id)
	if err := errors.Join(s.archive.Remove(id), s.Ledgers.Delete(id)); err != nil {
		s.Logger.Error("failed to delete an expired job", "job", id, "error", err)
		return
	}
	s.Logger.Info("deleted an expired job", "job", id)
}
