package events

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// sweepEvery is the interval between two searches for marks that have not been checked for markLife. Such a
	// mark is deleted if the members have forgotten its job.
	sweepEvery = 24 * time.Hour
	markLife   = 14 * 24 * time.Hour
	// sweepRetry is the delay of a sweep that cannot be done now.
	sweepRetry = time.Hour
)

func markKey(job protocol.CID) string { return markPrefix + job.String() }

func (w *watcher) storeMark(job protocol.CID, m *jobMark) error {
	return w.Store.PutMeta(markKey(job), protocol.Encode(m))
}

// examineBacklog records the events of the changed jobs, in the order of their ends. Unsettled jobs remain.
func (w *watcher) examineBacklog(ctx context.Context) error {
	var jobs []protocol.CID
	for job := range w.backlog {
		jobs = append(jobs, job)
	}
	slices.SortFunc(jobs, func(a, b protocol.CID) int { return w.backlog[a].finished().Compare(w.backlog[b].finished()) })

	for batch := range slices.Chunk(jobs, parallelReads) {
		marks, events := make([]*jobMark, len(batch)), make([][]api.MeshEvent, len(batch))
		fanout.Each(len(batch), batch, func(i int, job protocol.CID) { marks[i], events[i] = w.examine(ctx, job, w.backlog[job]) })
		if ctx.Err() != nil {
			return ctx.Err()
		}
		for i, job := range batch {
			if err := w.commit(ctx, job, marks[i], events[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c change) finished() time.Time {
	if c.state == nil {
		return time.Time{}
	}
	return c.state.Finished
}

// examine returns a job's new events, and its new mark or nil.
func (w *watcher) examine(ctx context.Context, job protocol.CID, c change) (m *jobMark, events []api.MeshEvent) {
	st, now := c.state, time.Now()
	m = &jobMark{Checked: now}
	if !load(w.Store, markKey(job), m) && st != nil {
		m.skipHistory(st, c.horizon)
		if m.End != "" {
			return m, nil
		}
	}
	if st != nil && !m.Unsettled && !m.mayHaveNews(st) {
		return nil, nil
	}

	// The member that reported the change may have only a part of the ledger.
	if current, err := w.Jobs.Lookup(ctx, job); err == nil {
		st = mergeLater(st, &current)
	}
	if st == nil {
		return m, nil
	}
	return m, w.jobEvents(ctx, now, m, *st)
}

// jobEvents returns a job's new events, and updates its mark. Their texts call the job MEMBER/NAME.
func (w *watcher) jobEvents(ctx context.Context, now time.Time, m *jobMark, st protocol.JobState) (events []api.MeshEvent) {
	name := st.Name
	st.Name = cmp.Or(w.names[st.Submitter], st.Submitter.String()) + "/" + name
	if st.Schedule.Repeats() {
		events = w.examineRuns(ctx, now, m, &st)
	}
	events = slices.Concat(events, m.crashed(now, &st), m.wentDown(now, &st), m.ended(&st))
	for i := range events {
		events[i].Name = name
	}
	return events
}

// examineRuns returns the new events of a schedule's runs, and updates its mark.
func (w *watcher) examineRuns(ctx context.Context, now time.Time, m *jobMark, st *protocol.JobState) (events []api.MeshEvent) {
	settled := false
	if runs, err := w.Runs(ctx, *st); err == nil {
		events, settled = m.Runs.update(now, st, runs, w.position.Mesh.inDoubt())
	}
	if st.Removal != nil { // a later list would have no more records
		events = append(events, m.Runs.removed(now, st)...)
		settled = true
	}
	m.Unsettled = !settled
	return events
}

// mayHaveNews reports whether a view is a reason to ask the job's coordinators.
func (m *jobMark) mayHaveNews(st *protocol.JobState) bool {
	isStanding := m.End == "" && st.Kind().Traits().Standing
	hasMoreFailedRuns := st.Schedule.Repeats() && st.Unwell > m.Runs.Failed
	return m.isNewEnd(st) || isStanding || hasMoreFailedRuns
}

// mergeLater merges a view, which may be nil, with a later one. That wins if both have made the same progress.
func mergeLater(earlier, later *protocol.JobState) *protocol.JobState {
	if earlier == nil {
		return later
	}
	return client.Merge(later, earlier)
}

// commit stores what examine has returned.
func (w *watcher) commit(ctx context.Context, job protocol.CID, m *jobMark, events []api.MeshEvent) error {
	if m == nil {
		delete(w.backlog, job)
		return nil
	}
	if err := w.record(ctx, events); err != nil {
		return err
	}
	if err := w.storeMark(job, m); err != nil {
		return err
	}
	delete(w.backlog, job)
	if m.Unsettled {
		w.backlog[job] = change{}
	}
	return nil
}

// sweepMarks deletes the marks of forgotten jobs, if a sweep is due. The first one also finds the unsettled jobs.
func (w *watcher) sweepMarks(ctx context.Context) error {
	if time.Now().Before(w.nextSweep) {
		return nil
	}
	var old []protocol.CID
	err := w.Store.ListMeta(markPrefix, func(key string, value []byte) error {
		var m jobMark
		job, err := protocol.ParseCID(strings.TrimPrefix(key, markPrefix))
		if err != nil || protocol.Decode(value, &m) != nil {
			return w.Store.DeleteMeta(key)
		}
		if _, listed := w.backlog[job]; m.Unsettled && !listed {
			w.backlog[job] = change{}
		}
		if time.Since(m.Checked) > markLife {
			old = append(old, job)
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}

	// A node that has just started, or is cut off, does not reach the members that know the jobs.
	if w.nextSweep.IsZero() || w.position.Mesh.inDoubt() {
		w.nextSweep = time.Now().Add(sweepRetry)
		return nil
	}
	w.nextSweep = time.Now().Add(sweepEvery)
	for batch := range slices.Chunk(old, protocol.MaxEndedJobs) {
		if err := w.checkMarks(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// checkMarks deletes the marks of those jobs that the members have forgotten, and renews the others.
func (w *watcher) checkMarks(ctx context.Context, jobs []protocol.CID) (err error) {
	forgotten := w.Jobs.Forgotten(ctx, jobs)
	for _, job := range jobs {
		var m jobMark
		if slices.Contains(forgotten, job) {
			delete(w.backlog, job)
			err = w.Store.DeleteMeta(markKey(job))
		} else if load(w.Store, markKey(job), &m) {
			m.Checked = time.Now()
			err = w.storeMark(job, &m)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}
