package engine

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/internal/core/job/jobkey"
	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Summary returns the summary of an ended job, or nil if the job is open or unknown. It does not
// load a job.
func (e *Engine) Summary(ctx context.Context, id protocol.CID) (s *ledger.Summary) {
	wasLoaded := e.manifest(id) != nil
	if s = e.catalog.Summary(id); s != nil || !wasLoaded && e.manifest(id) == nil {
		return s
	}
	isLoaded := false
	e.loop.Do(ctx, func(time.Time) {
		j := e.loop.jobs[id]
		if isLoaded = j != nil; isLoaded && j.ended {
			s = j.summary()
		}
	})
	if !isLoaded { // it has just been evicted or parked
		return e.catalog.Summary(id)
	}
	return s
}

// State returns this node's view of a job, or nil if it does not know the job. It does not load the job.
func (e *Engine) State(ctx context.Context, id protocol.CID) *protocol.JobState {
	return e.states(ctx, []protocol.CID{id})[0]
}

// states is State for several jobs. It reads the disk outside the loop.
func (e *Engine) states(ctx context.Context, jobs []protocol.CID) []*protocol.JobState {
	states, parked := make([]*protocol.JobState, len(jobs)), make([]*parkedJob, len(jobs))
	var unflushed []int
	isCurrent := e.loop.Do(ctx, func(now time.Time) {
		for i, id := range jobs {
			states[i], parked[i] = e.loop.stateOf(now, id), e.loop.parking.describe(now, id)
			if j := e.loop.jobs[id]; j != nil && j.unflushedFinals > 0 {
				unflushed = append(unflushed, i)
			}
		}
	})
	if !isCurrent {
		return states
	}
	if len(unflushed) > 0 && e.flush() != nil { // a power failure could still undo these ends
		for _, i := range unflushed {
			states[i].State = protocol.StateProvisional
		}
	}

	storing := sync.OnceValue(e.Cluster.Storing)
	for i, id := range jobs {
		if states[i] == nil {
			states[i] = e.storedState(ctx, id, parked[i])
		}
		st := states[i]
		if st != nil {
			e.describeHold(st)
		}
		lacksCoordinator := st != nil && (st.State.Ended() || parked[i] != nil) // which would follow the members
		if lacksCoordinator && e.Cluster.IsLocal(st.Region) {
			st.Stewards = e.Cluster.PortableCoordinators().Stewards(id, st.Wanted, storing())
		}
	}
	return states
}

// stateOf returns the state of a job that is in the loop, or nil.
func (l *loop) stateOf(now time.Time, id protocol.CID) *protocol.JobState {
	j := l.jobs[id]
	if j == nil {
		return nil
	}
	st := j.state(now)
	if !j.ended && st.Running+st.Queued == 0 && j.plan.Manifest.Merges() { // only coordinators have claims
		st.Running = min(1, len(l.worker.Live(id)))
	}
	return &st
}

// parkedJob is what the loop knows about a parked job.
type parkedJob struct {
	isLed bool // by this node, which alone says why the job waits
	// The head of its queue waits for this reason, if that is a lack of nodes.
	waiting string
	cause   protocol.Cause
}

// describe returns nil unless a job is parked.
func (p *parking) describe(now time.Time, id protocol.CID) *parkedJob {
	if !p.IsParked(id) {
		return nil
	}
	parked := &parkedJob{isLed: p.Leads(id)}
	if head, _ := p.Head(id); p.loop.jobs[head] != nil {
		if st := p.loop.jobs[head].coordinator.State(now); st.Cause == protocol.CauseNoNode || st.Cause == protocol.CauseAway {
			parked.waiting, parked.cause = st.Waiting, st.Cause
		}
	}
	return parked
}

// storedState returns the state of a job that was not in the loop a moment ago, or nil. Parked may be nil.
func (e *Engine) storedState(ctx context.Context, id protocol.CID, parked *parkedJob) *protocol.JobState {
	if parked == nil {
		if s := e.Summary(ctx, id); s != nil {
			return &s.State
		}
		return nil
	}

	plan, err := e.readPlan(ctx, id)
	if err != nil {
		e.Logger.Debug("failed to read a waiting job", "job", id, "error", err)
		return nil
	}
	st := plan.State()
	addManifest(&st, plan, e.Cluster.Home(plan.Manifest))
	if st.State.Ended() {
		return &st
	}

	plan.DescribeParked(e.Cluster.Clock.Now(), &st)
	if !parked.isLed {
		st.Waiting, st.Cause = "", ""
	} else if parked.waiting != "" {
		st.Waiting, st.Cause = parked.waiting, parked.cause
	}
	return &st
}

// readPlan builds the plan of a job from records that were verified before they were stored.
func (e *Engine) readPlan(ctx context.Context, id protocol.CID) (*scheduler.Plan, error) {
	doc, err := e.Store.Get(ctx, id)
	if err != nil {
		return nil, err
	}
	m, err := protocol.ReadManifest(doc)
	if err != nil {
		return nil, err
	}
	records, err := e.Ledgers.Read(ctx, id)
	if err != nil {
		return nil, err
	}

	plan := scheduler.NewPlan(id, m)
	for _, f := range records.Facts {
		plan.AddFact(f.Signed, f.Body)
	}
	sortByStage(records.Receipts)
	for _, r := range records.Receipts {
		if ledger.HasTask(m, r.Body.Task) {
			plan.AddReceipt(r.Signed, r.Body)
		}
	}
	return plan, nil
}

// AwaitMilestone returns when a job that is open on this node gets its result, becomes independent of
// this node or ends, or after the timeout. With untilResult, it returns at once if there is a result.
func (e *Engine) AwaitMilestone(ctx context.Context, id protocol.CID, untilResult bool, timeout time.Duration) {
	var next chan struct{}
	if timeout > 0 {
		e.loop.Do(ctx, func(time.Time) {
			if j := e.loop.open.byID[id]; j != nil && !(untilResult && j.milestone.hasResult) {
				next, j.isAwaited = j.milestone.next, true
			} else if e.loop.parking.IsParked(id) {
				next = e.loop.parking.awaitMilestone(id)
			}
		})
	}
	if next != nil {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		lifetime.Await(ctx, next)
	}
}

// Home returns the region of a job that is loaded or has ended. A parked job belongs to this region.
func (e *Engine) Home(id protocol.CID) (region string, known bool) {
	if m := e.manifest(id); m != nil {
		return e.Cluster.Home(m), true
	}
	if s := e.catalog.Summary(id); s != nil {
		return s.State.Region, true
	}
	return "", false
}

// EachJob calls f once with each job that this node has any record of. The row is nil unless it is current, and is
// valid only during the call.
func (e *Engine) EachJob(f func(protocol.CID, *catalog.Row)) error {
	loaded := map[protocol.CID]bool{}
	for id := range e.manifests.Range {
		loaded[id.(protocol.CID)] = true
	}
	err := e.catalog.EachJob(func(id protocol.CID, r *catalog.Row) {
		if !loaded[id] {
			f(id, r)
		}
	})
	if err != nil {
		return fmt.Errorf("listing the jobs on disk: %w", err)
	}

	for id := range loaded {
		f(id, nil)
	}
	return nil
}

// List returns the page that q asks for, and the number of jobs that follow it. It searches the catalog
// outside the loop, and reads the states only of the jobs that it returns.
func (e *Engine) List(ctx context.Context, q *protocol.JobList) (page []protocol.JobState, more int) {
	selected, more := e.selectJobs(ctx, q)
	ids := make([]protocol.CID, len(selected))
	for i, b := range selected {
		ids[i] = b.Job
	}
	for i, st := range e.states(ctx, ids) {
		if st != nil {
			st.Started = selected[i].Started // so that all nodes agree on the order
			st.Name = selected[i].Name       // the catalog recognizes the name of an erased job
			page = append(page, *st)
		}
	}
	return page, more
}

func (e *Engine) selectJobs(ctx context.Context, q *protocol.JobList) (selected []protocol.JobBrief, more int) {
	if filter := q.Selection(); len(filter.Dissent) > 0 {
		return catalog.PageOf(e.briefs(ctx, filter), q)
	}

	var loaded []protocol.JobBrief
	e.loop.Do(ctx, func(now time.Time) {
		e.loop.writer.archiveEnded(e.loop.jobs)
		for _, j := range e.loop.jobs {
			if hasCurrentRow := j.archived || j.hasRow && !j.ended; !hasCurrentRow {
				loaded = append(loaded, j.brief(now))
			}
		}
	})
	selected, more, err := e.catalog.Page(loaded, q)
	if err != nil && ctx.Err() == nil {
		e.Logger.Warn("failed to read the catalog of jobs", "error", err)
	}
	return selected, more
}

// briefs describes the jobs in filter.Dissent. It leaves out the parked ones if the filter takes open jobs, because the
// caller has seen those pass its other conditions.
func (e *Engine) briefs(ctx context.Context, filter *protocol.JobFilter) (briefs []protocol.JobBrief) {
	jobs := slices.Clone(filter.Dissent)
	if filter.Phases == 0 || filter.Phases&protocol.PhaseOpen != 0 {
		e.loop.Do(ctx, func(time.Time) { jobs = slices.DeleteFunc(jobs, e.loop.parking.IsParked) })
	}
	for _, st := range e.states(ctx, jobs) {
		if st != nil {
			briefs = append(briefs, st.Brief())
		}
	}
	return briefs
}

// brief does not compute the state of an open job, because the loop may have thousands.
func (j *job) brief(now time.Time) protocol.JobBrief {
	m := j.plan.Manifest
	b := protocol.JobBrief{Job: j.plan.Job, Name: m.Name, Submitter: m.Submitter, RetryOf: m.RetryOf(), Phase: protocol.PhaseOpen}
	if j.plan.Ended() != nil {
		b = new(j.state(now)).Brief()
	}
	b.Started = j.started
	return b
}

// Stalled returns the jobs that this node actively coordinates or holds, and in which nothing runs, and its
// services and schedules.
func (e *Engine) Stalled(ctx context.Context) (out []protocol.JobState) {
	e.loop.Do(ctx, func(now time.Time) {
		for j := range e.loop.open.all() {
			if !j.coordinator.Acting() && !j.isHeld() {
				continue
			}
			st := j.state(now)
			e.describeHold(&st)
			if st.Waiting != "" || j.plan.Manifest.Traits().Standing {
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

// Results returns the roots of the results of ended jobs, except those that their coordinators hold in receipts.
func (e *Engine) Results(ctx context.Context) (roots []protocol.CID) {
	var jobs []protocol.CID
	_ = e.EachJob(func(id protocol.CID, r *catalog.Row) { // results that are not advertised are still found
		if r == nil || !r.IsSelfContained {
			jobs = append(jobs, id)
		}
	})

	for _, id := range jobs {
		if s := e.Summary(ctx, id); s != nil && s.State.State == protocol.StateFinal && !s.Removed() {
			roots = append(roots, s.State.Root)
		}
	}
	return roots
}
