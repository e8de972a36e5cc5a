package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/jobkey"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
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

// Archived returns what the archive knows about an ended job without reading the disk.
func (e *Engine) Archived(id protocol.CID) (ledger.Entry, bool) { return e.archive.Lookup(id) }

// State returns this node's view of a job, or nil if it does not know the job.
func (e *Engine) State(ctx context.Context, id protocol.CID) (st *protocol.JobState) {
	e.loop.Do(ctx, func(now time.Time) { st = e.loop.stateOf(now, id) })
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
		e.loop.Do(ctx, func(time.Time) {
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

// List returns the page that q asks for, and the number of jobs that follow it. It searches the archive
// outside the loop, and reads only the summaries that it returns.
func (e *Engine) List(ctx context.Context, q *protocol.JobList) (page []protocol.JobState, more int) {
	loaded := map[protocol.CID]*protocol.JobBrief{}
	e.loop.Do(ctx, func(now time.Time) {
		for id, j := range e.loop.jobs {
			loaded[id] = j.brief(now)
		}
	})
	selected, more := e.archive.Page(loaded, q)
	e.loop.Do(ctx, func(now time.Time) {
		for _, b := range selected {
			if st := e.loop.stateOf(now, b.Job); st != nil {
				st.Started = b.Started // so that all nodes agree on the order
				page = append(page, *st)
			}
		}
	})
	return page, more
}

// brief does not compute the state of an open job, because the loop may have thousands.
func (j *job) brief(now time.Time) *protocol.JobBrief {
	m := j.plan.Manifest
	b := protocol.JobBrief{Job: j.plan.Job, Name: m.Name, Submitter: m.Submitter, Phase: protocol.PhaseOpen}
	if j.plan.Ended() != nil {
		b = new(j.state(now)).Brief()
	} else if m.Retry != nil {
		b.RetryOf = m.Retry.Job
	}
	b.Started = j.started
	return &b
}

// Stalled returns the jobs that this node actively coordinates and in which nothing runs, and its
// services and schedules.
func (e *Engine) Stalled(ctx context.Context) (out []protocol.JobState) {
	e.loop.Do(ctx, func(now time.Time) {
		for j := range e.loop.open.all() {
			if !j.coordinator.Acting() {
				continue
			}
			if st := j.state(now); st.Waiting != "" || j.plan.Manifest.Traits().Standing {
				out = append(out, st)
			}
		}
	})
	return out
}

// FollowedJobs implements jobkey.Coordinators.
func (e *Engine) FollowedJobs(ctx context.Context) (out []jobkey.Job) {
	e.loop.Do(ctx, func(time.Time) {
		for j := range e.loop.open.all() {
			if j.plan.Manifest.Secrets.KeyFollows() && slices.Contains(j.coordinator.Stewards(), e.id) {
				out = append(out, jobkey.Job{ID: j.plan.Job, Manifest: j.plan.Manifest, Nodes: e.loop.members.nodes})
			}
		}
	})
	return out
}

// BusySlots returns the slots that this node's running tasks and calls take.
func (e *Engine) BusySlots(ctx context.Context) (slots int) {
	e.loop.Do(ctx, func(time.Time) { slots = e.loop.worker.UsedSlots() })
	return slots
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
