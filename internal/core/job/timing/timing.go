// Package timing estimates where a job's time went, and what would shorten it.
//
// A ledger has the duration of every run but not its start, and coordinators forget all but the last events
// of a job. So the estimate uses a model: stages run in turn, and each lasts as long as its busiest worker
// needs to run its tasks without a pause. The rest of the time until the result is waiting.
//
// The functions are pure, and safe for concurrent use.
package timing

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Job is what is known about a job. No field but Manifest is required.
type Job struct {
	Manifest *protocol.Manifest
	Status   api.JobStatus
	Runs     []protocol.TaskRun
	Events   []api.StoryEvent // in time order
	Slots    map[peer.ID]int  // of the live workers; any other worker is taken to have one
}

// Of returns the timing of a job, or nil if the job has no result yet or its runs are unknown.
func Of(j Job, now time.Time) *api.Timing {
	total := j.elapsed(now)
	if total <= 0 || len(j.Runs) == 0 {
		return nil
	}
	untilResult := j.untilResult(total)
	stages := j.stages(untilResult)

	t := &api.Timing{Total: total, Copying: total - untilResult, Doubled: total}
	for _, s := range stages {
		if s.Tasks == 1 {
			t.Serial += s.span
			continue
		}
		t.Fetching += s.fetching
		t.Running += s.span - s.fetching
		t.Doubled -= s.span - max(s.longest, s.span/2)
	}
	t.Waiting = untilResult - t.Serial - t.Fetching - t.Running

	if untilResult >= api.MinAdvisedTime {
		t.SuggestSpread = j.boundByHolders(stages, untilResult)
		t.SuggestPartitions = j.boundByReducer(stages, untilResult)
	}
	return t
}

// elapsed returns the time of a job that has a result, and otherwise zero.
func (j Job) elapsed(now time.Time) time.Duration {
	switch st := j.Status; {
	case st.Started == nil, j.Manifest.Traits().Repeats: // the clock sets a schedule's pace
		return 0
	case st.State == protocol.StateProvisional:
		return now.Sub(*st.Started)
	case st.State == protocol.StateFinal && st.Finished != nil:
		return st.Finished.Sub(*st.Started)
	}
	return 0
}

// untilResult returns the part of total before the last task was done, or all of it if that event is lost.
func (j Job) untilResult(total time.Duration) time.Duration {
	done := map[string]bool{}
	last := total
	for _, e := range j.Events {
		// A repeated run may end while the result is being copied.
		if e.Kind == protocol.EventDone && len(e.Tasks) == 1 && !done[e.Tasks[0]] {
			done[e.Tasks[0]] = true
			last = e.At.Sub(*j.Status.Started)
		}
	}
	if last <= 0 || last > total { // the clocks of two nodes differ
		return total
	}
	return last
}

// load is the work of one worker in one stage.
type load struct{ took, fetching, longest time.Duration }

// stage is the part of a job's time that one stage took. Neither fetching nor longest exceeds span.
type stage struct {
	*protocol.Stage
	span, fetching time.Duration // of the busiest worker
	longest        time.Duration // of any run
	workers        int
}

// stages returns the job's stages, whose spans add up to at most limit.
func (j Job) stages(limit time.Duration) []stage {
	var stages []stage
	var sum time.Duration
	for i, loads := range j.loads(limit) {
		s := stage{Stage: &j.Manifest.Stages[i], workers: len(loads)}
		for worker, l := range loads {
			span := max(l.longest, l.took/time.Duration(j.concurrency(worker)))
			fetching := scale(span, l.fetching, l.took)
			if span > s.span || span == s.span && fetching > s.fetching {
				s.span = span
				s.fetching = fetching
			}
			s.longest = max(s.longest, l.longest)
		}
		stages = append(stages, s)
		sum += s.span
	}

	if sum > limit { // some stages overlapped
		for i := range stages {
			s := &stages[i]
			s.span = scale(s.span, limit, sum)
			s.fetching = scale(s.fetching, limit, sum)
			s.longest = scale(s.longest, limit, sum)
		}
	}
	return stages
}

// loads adds up the runs that produced the result, by stage and worker. No run is longer than limit.
func (j Job) loads(limit time.Duration) []map[peer.ID]load {
	loads := make([]map[peer.ID]load, len(j.Manifest.Stages))
	for i := range loads {
		loads[i] = map[peer.ID]load{}
	}
	for _, r := range j.Runs {
		knownStage := r.Task.Stage >= 0 && r.Task.Stage < len(loads)
		if !r.Counts || !knownStage || r.Took <= 0 {
			continue
		}
		took := min(r.Took, limit)
		l := loads[r.Task.Stage][r.Worker]
		l.took += took
		l.longest = max(l.longest, took)
		if o := r.Outcome(); !o.Reused { // a reused result has the measurements of the earlier job
			l.fetching += min(max(o.Fetching, 0), took)
		}
		loads[r.Task.Stage][r.Worker] = l
	}
	return loads
}

// concurrency returns how many of the job's tasks a worker has slots for.
func (j Job) concurrency(worker peer.ID) int {
	return max(1, j.Slots[worker]/max(1, j.Manifest.Require.Cores))
}

// scale returns d times part/whole, without overflow.
func scale(d, part, whole time.Duration) time.Duration {
	return time.Duration(float64(d) * (float64(part) / float64(whole)))
}

// boundByHolders reports whether most of the time went to reading an input that few workers hold: either
// tasks queued at no more nodes than it has copies, or they spent a quarter of their time fetching.
func (j Job) boundByHolders(stages []stage, untilResult time.Duration) bool {
	holders := 0
	for _, in := range j.Manifest.Stored {
		if !in.Spread {
			holders = max(holders, in.Copies)
		}
	}
	if holders == 0 || holders >= len(j.Slots) {
		return false
	}

	var bound time.Duration
	for _, s := range stages {
		queuedAtHolders := s.workers <= holders && s.span > s.longest
		slowFetches := s.Tasks > 1 && 4*s.fetching >= s.span
		if s.IsSource() && (queuedAtHolders || slowFetches) {
			bound += s.span
		}
	}
	return bound > untilResult/2
}

// boundByReducer reports whether the only reducer of a map-reduce job took most of the time, although the mesh
// could run several.
func (j Job) boundByReducer(stages []stage, untilResult time.Duration) bool {
	slots := 0
	for worker := range j.Slots {
		slots += j.concurrency(worker)
	}
	return slots > 1 && slices.ContainsFunc(stages, func(s stage) bool {
		return isUsersReducer(s.Stage) && s.Tasks == 1 && s.span > untilResult/2
	})
}

// isUsersReducer reports whether a stage has the form that api.JobSpec.Reduce gets.
func isUsersReducer(s *protocol.Stage) bool {
	if s.Kind != protocol.ReduceStage || s.Name != "reduce" {
		return false
	}
	return len(s.Steps) == 1 && s.Steps[0].Kind != protocol.Builtin
}
