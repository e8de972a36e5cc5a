package engine

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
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
	// maxForgotten bounds the expired jobs that one step of the loop removes.
	maxForgotten = 1024
)

// sweeper keeps the loop and the disk in line: it loads the jobs that are only on disk, and deletes those
// that have expired. One goroutine calls resume and then run.
//
// A ledger whose manifest is unknown is not swept, because its expiry is unknown too. Clocks are
// compared before a sweep if the last sample is stale, so that expiry follows the mesh's time.
type sweeper struct {
	*loader
	resumed chan struct{} // closed when the open jobs on disk have been loaded
}

// resume loads the jobs that have changed since the catalog described them. It waits until the node is back in its
// mesh, because a node that is alone would take itself for the coordinator of every job.
func (s *sweeper) resume(ctx context.Context) {
	defer close(s.resumed)
	err := s.catalog.Each(func(r *catalog.Row) error {
		if !r.IsSelfContained {
			s.Repair.Track(groupOf(r))
		}
		return ctx.Err()
	})
	if err != nil && ctx.Err() == nil {
		s.Logger.Error("failed to read the catalog of jobs", "error", err)
	}

	// With no open job there is no reason to wait, and a new node may take long to join.
	hasOpenJobs := len(s.strays()) > 0 || s.catalog.Count(protocol.PhaseOpen) > 0
	if hasOpenJobs && lifetime.Await(ctx, s.Cluster.Ready()) {
		s.loop.clocks.sample(ctx, s.Cluster.Sources(nil))
		s.loadStrays(ctx, 0)
	}
	s.loop.Do(ctx, s.loop.parking.start)
}

// strays returns the jobs that are marked as changed, but are not in the loop.
func (s *sweeper) strays() []protocol.CID {
	jobs, err := s.Ledgers.Changed()
	if err != nil {
		s.Logger.Error("failed to list the jobs on disk", "error", err)
	}
	return slices.DeleteFunc(jobs, func(id protocol.CID) bool { return s.manifest(id) != nil })
}

// loadStrays loads the strays, or deletes those that have expired. It requests up to fetches missing
// manifests from other nodes.
func (s *sweeper) loadStrays(ctx context.Context, fetches int) {
	for _, id := range s.strays() {
		if s.catalog.Summary(id).Erased() { // a record has arrived during the erasure
			_ = s.Erase(ctx, id) // the next search tries again
			continue
		}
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
			s.forget(ctx, map[protocol.CID]time.Time{id: m.KeepUntil})
		default:
			err = s.load(id, m, s.id, forMessage)
			s.loop.Do(ctx, func(time.Time) {
				if j := s.loop.jobs[id]; j != nil {
					s.loop.writer.unarchive(j) // so that a new summary removes the mark
				}
			})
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
	forgetAfter := scheduler.ForgetAt(at).Sub(at)
	forgotten, err := s.catalog.Expired(at.Add(-forgetAfter))
	if err != nil {
		s.Logger.Error("failed to look for expired jobs", "error", err)
		return
	}
	s.loop.Do(ctx, func(now time.Time) {
		for id, j := range s.loop.jobs {
			life := scheduler.LifeOf(j.plan.Manifest, at)
			if life > scheduler.Running {
				s.loop.perform(now, s.loop.worker.Drop(id))
				s.loop.freeScratch(j)
			}
			if life == scheduler.Forgotten {
				forgotten[id] = j.plan.Manifest.KeepUntil
			}
		}
	})
	s.forget(ctx, forgotten)
}

// forget removes expired jobs from the loop and the disk, given until when each was kept.
func (s *sweeper) forget(ctx context.Context, jobs map[protocol.CID]time.Time) {
	for batch := range slices.Chunk(slices.Collect(maps.Keys(jobs)), maxForgotten) {
		isRemoved := s.loop.Do(ctx, func(time.Time) {
			for _, id := range batch {
				s.loop.remove(id)
				s.loop.parking.remove(id)
				s.loop.worker.Forget(id)
			}
		})
		if !isRemoved {
			return
		}
		for _, id := range batch {
			s.delete(id, jobs[id])
		}
	}
}

// delete removes an expired job from the disk. Its row goes last, so that an interrupted deletion is repeated.
func (s *sweeper) delete(id protocol.CID, keepUntil time.Time) {
	s.Repair.Forget(id)
	err := s.Ledgers.Delete(id)
	if err == nil {
		err = s.catalog.Delete(id, keepUntil)
	}
	if err != nil {
		s.Logger.Error("failed to delete an expired job", "job", id, "error", err)
		return
	}
	s.Logger.Info("deleted an expired job", "job", id)
}
