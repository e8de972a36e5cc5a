package durable

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/pool/mapfunc"
	"github.com/meshnode/meshnode/protocol"
)

// Call describes a call, or an item of a map.
type Call struct {
	Job       protocol.CID
	Index     int // of the item
	Key       string
	Item      []byte // from value.Marshal
	Phase     protocol.Phases
	Submitted time.Time

	Attempts  int
	Error     string // of the last attempt that has failed, or else of the job
	RetriedBy protocol.CID
}

// unsuccessful are the phases of the calls that can be retried.
const unsuccessful = protocol.PhaseFailed | protocol.PhaseCancelled

// List yields the calls of all versions of a function that are in some phases, newest first. No call is in
// protocol.PhaseFlawed: the items of a map have phases of their own once it has ended. After the error for one job, it goes
// on with the next.
func (s *Service) List(ctx context.Context, name string, phases protocol.Phases) iter.Seq2[Call, error] {
	filter := protocol.JobFilter{NamePrefix: BaseName(name) + "@", Phases: phases}
	if phases&(protocol.PhaseSucceeded|protocol.PhaseFailed) != 0 { // of some items of a map
		filter.Phases |= protocol.PhaseFlawed | unsuccessful
	}
	isOther := func(st protocol.JobState) bool { return st.Items == 0 && protocol.PhaseOf(st.State, 0)&phases == 0 }

	return func(yield func(Call, error) bool) {
		for page, err := range s.Jobs.Pages(ctx, filter) {
			if err != nil {
				yield(Call{}, err)
				return
			}
			for some := range slices.Chunk(slices.DeleteFunc(page, isOther), parallelReads) {
				if !s.yieldCalls(ctx, some, phases, yield) {
					return
				}
			}
		}
	}
}

// yieldCalls reads some jobs at once, and reports whether the list goes on.
func (s *Service) yieldCalls(ctx context.Context, jobs []protocol.JobState, phases protocol.Phases, yield func(Call, error) bool) bool {
	calls, errs := make([][]Call, len(jobs)), make([]error, len(jobs))
	fanout.Each(len(jobs), jobs, func(i int, st protocol.JobState) { calls[i], errs[i] = s.callsOf(ctx, st, phases) })
	if err := cmp.Or(ctx.Err(), s.Group.Err()); err != nil {
		yield(Call{}, err)
		return false
	}

	for i, st := range jobs {
		if errs[i] != nil && !yield(Call{Job: st.Job}, fmt.Errorf("reading job %s: %w", st.Job, errs[i])) {
			return false
		}
		for _, c := range calls[i] {
			if !yield(c, nil) {
				return false
			}
		}
	}
	return true
}

// callsOf returns the calls of one job that are in some phases.
func (s *Service) callsOf(ctx context.Context, st protocol.JobState, phases protocol.Phases) ([]Call, error) {
	j, err := s.Find(ctx, st.Job, false)
	if j == nil {
		return nil, err
	}
	c := Call{Job: j.ID, Key: string(j.Key), Phase: protocol.PhaseOf(st.State, st.Unwell), Submitted: j.Manifest.Created}
	if c.Phase&(unsuccessful|protocol.PhaseFlawed) != 0 {
		if c.RetriedBy, err = s.retriedBy(ctx, j); err != nil {
			return nil, err
		}
	}
	if j.IsMap() {
		return s.itemsOf(ctx, j, st, c, phases)
	}

	if c.Item, err = s.input(ctx, j); err != nil {
		return nil, err
	}
	c.addAttempts(s.runsOf(ctx, st)[0])
	c.finish(st)
	return []Call{c}, nil
}

// itemsOf is callsOf for a map. Whole describes that. It leaves out the items that an earlier job has finished.
func (s *Service) itemsOf(ctx context.Context, j *Job, st protocol.JobState, whole Call, phases protocol.Phases) (calls []Call, err error) {
	entries, err := s.entries(ctx, j)
	records := make([]record, len(entries))
	if err == nil && st.State.Ended() {
		records, err = s.records(ctx, j, st)
	}
	if err != nil {
		return nil, err
	}

	runs := sync.OnceValue(func() map[int][]protocol.TaskRun { return s.runsOf(ctx, st) })
	for i, e := range entries {
		c, r := whole, records[i]
		c.Index, c.Item = i, e.Data
		switch {
		case r.Error != "":
			c.Phase = protocol.PhaseFailed
		case r.line != nil:
			c.Phase, c.RetriedBy = protocol.PhaseSucceeded, ""
		}
		if e.IsRecord || c.Phase&phases == 0 {
			continue
		}

		if r.Error != "" {
			c.Attempts, c.Error = r.Attempts, r.Error
		} else {
			c.addAttempts(runs()[i])
			c.finish(st)
		}
		calls = append(calls, c)
	}
	return calls, nil
}

// runsOf returns the failed runs of a job's function by item, oldest first. A job that has had none costs no request.
func (s *Service) runsOf(ctx context.Context, st protocol.JobState) map[int][]protocol.TaskRun {
	byItem := map[int][]protocol.TaskRun{}
	if st.FailedRuns == 0 && st.State != protocol.StateFailed { // an earlier release does not count them
		return byItem
	}
	for _, r := range s.Jobs.Runs(ctx, st) {
		if r.Task.Stage == 0 && r.Failed != "" && !r.Blameless {
			byItem[r.Task.Index] = append(byItem[r.Task.Index], r)
		}
	}
	return byItem
}

func (c *Call) addAttempts(failed []protocol.TaskRun) {
	c.Attempts = len(failed)
	if len(failed) > 0 {
		c.Error = mapfunc.ErrorOf(failed[len(failed)-1])
	}
}

// finish adds what follows from the end of the call's job.
func (c *Call) finish(st protocol.JobState) {
	switch c.Phase {
	case protocol.PhaseSucceeded:
		c.Attempts++
	case protocol.PhaseFailed:
		c.Error = cmp.Or(c.Error, st.Error)
	}
}
