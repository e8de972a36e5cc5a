package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/job/ledger"
	"github.com/meshnode/meshnode/protocol"
)

// Summary returns the summary of an ended job, or nil if the job is open or unknown. It does not
// load an archived job.
func (e *Engine) Summary(ctx context.Context, id protocol.CID) (s *ledger.Summary) {
	if s = e.archive.Summary(id); s != nil || e.manifest(id) == nil {
		return cmp.Or(s, e.archive.Summary(id)) // it may have been evicted between the two checks
	}
	e.withJob(ctx, id, func(_ time.Time, j *job) {
		if j.ended {
			s = j.summary()
		}
	})
	return s
}

// State returns this node's view of a job, or nil if it does not know the job.
func (e *Engine) State(ctx context.Context, id protocol.CID) (st *protocol.JobState) {
	e.loop.do(ctx, func(now time.Time) { st = e.loop.stateOf(now, id) })
	return st
}

func (l *loop) stateOf(now time.Time, id protocol.CID) *protocol.JobState {
	var st protocol.JobState
	if j := l.jobs[id]; j != nil {
		st = j.state(now)
		if !j.ended && st.Running+st.Queued == 0 && j.plan.Manifest.Merges() { // only coordinators have claims
			st.Running = min(1, len(l.worker.Live(id)))
		}
	} else if s := l.archive.Summary(id); s != nil {
		st = s.State
	} else {
		return nil
	}
	if st.State.Ended() && l.Cluster.IsLocal(st.Region) { // its coordinator no longer follows the members
		st.Stewards = l.Cluster.PortableCoordinators().Stewards(id, st.Wanted, l.Cluster.Storing())
	}
	return &st
}

// AwaitMilestone returns when a job that is open on this node gets its result, becomes independent of
// this node or ends, or after the timeout. With untilResult, it returns at once if there is a result.
func (e *Engine) AwaitMilestone(ctx context.Context, id protocol.CID, untilResult bool, timeout time.Duration) {
	var next chan struct{}
	if timeout > 0 {
		e.loop.do(ctx, func(time.Time) {
			if j := e.loop.open.byID[id]; j != nil && !(untilResult && j.milestone.hasResult) {
				next = j.milestone.next
			}
		})
	}
	if next != nil {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		lifetime.Await(ctx, next)
	}
}

// Home returns the region of a job that this node knows.
func (e *Engine) Home(id protocol.CID) (region string, known bool) {
	if m := e.manifest(id); m != nil {
		return e.Cluster.Home(m), true
	}
	entry, known := e.archive.Lookup(id)
	return entry.Region, known
}

// IDs returns the jobs that this node has any record of.
func (e *Engine) IDs() ([]protocol.CID, error) {
	var ids []protocol.CID
	for id := range e.manifests.Range {
		ids = append(ids, id.(protocol.CID))
	}
	onDisk, err := e.Ledgers.Jobs()
	if err != nil {
		return nil, fmt.Errorf("listing the jobs on disk: %w", err)
	}
	return slices.Compact(slices.Sorted(slices.Values(append(ids, onDisk...)))), nil
}

// List returns up to limit jobs, newest first, after skipping some, and the total number of jobs.
// It computes the state only of those that it returns.
func (e *Engine) List(ctx context.Context, skip, limit int) (page []protocol.JobState, total int) {
	e.loop.do(ctx, func(now time.Time) {
		all := slices.DeleteFunc(e.archive.Entries(), func(entry ledger.Entry) bool { return e.loop.jobs[entry.Job] != nil })
		for id, j := range e.loop.jobs {
			all = append(all, ledger.Entry{Job: id, Started: j.started})
		}
		slices.SortFunc(all, func(a, b ledger.Entry) int { return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.Job, b.Job)) })
		total, all = len(all), all[min(skip, len(all)):]
		for _, entry := range all[:min(limit, len(all))] {
			if st := e.loop.stateOf(now, entry.Job); st != nil {
				st.Started = entry.Started // so that all nodes agree on the order
				page = append(page, *st)
			}
		}
	})
	return page, total
}

// Stalled returns the jobs that this node actively coordinates and in which nothing runs, and its
// services and schedules.
func (e *Engine) Stalled(ctx context.Context) (out []protocol.JobState) {
	e.loop.do(ctx, func(now time.Time) {
		for j := range e.loop.open.all() {
			if j.coordinator.Acting() && (j.coordinator.Waiting() != "" || j.plan.Manifest.Traits().Standing) {
				out = append(out, j.state(now))
			}
		}
	})
	return out
}

// Results returns the roots of the results of ended jobs.
func (e *Engine) Results(ctx context.Context) (roots []protocol.CID) {
	ids, _ := e.IDs() // results that are not advertised are still found
	for _, id := range ids {
		if s := e.Summary(ctx, id); s != nil && s.End == protocol.Final && !s.Removed() {
			roots = append(roots, s.State.Root)
		}
	}
	return roots
}
