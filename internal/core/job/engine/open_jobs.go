package engine

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// openJobs holds the jobs that have not ended. It keeps those that rest out of
// the work that is done many times a second.
type openJobs struct {
	byID   map[protocol.CID]*job
	awake  map[protocol.CID]*job // includes all that did not rest when they were last seen
	sorted []*job                // of byID; nil after a change
	swept  time.Time
	// version changes whenever a heartbeat may have to list other jobs: one has opened or ended, has other
	// coordinators, or has begun or ceased to be dormant, or the node has woken.
	version uint64
}

func newOpenJobs() openJobs {
	return openJobs{byID: map[protocol.CID]*job{}, awake: map[protocol.CID]*job{}}
}

func (o *openJobs) add(j *job) {
	j.closed = false
	o.version++
	o.byID[j.plan.Job], o.awake[j.plan.Job], o.sorted = j, j, nil
}

func (o *openJobs) remove(j *job) {
	if !j.closed {
		j.closed, o.sorted = true, nil
		o.version++
		delete(o.byID, j.plan.Job)
		delete(o.awake, j.plan.Job)
	}
}

// update records whether a job rests after its coordinator has handled an event. A job for which this is
// omitted is delayed until the next sweep.
func (o *openJobs) update(j *job) {
	if dormant := j.coordinator.Dormant(); dormant != j.dormant {
		j.dormant = dormant
		o.version++
	}
	if j.closed || j.coordinator.Resting() {
		delete(o.awake, j.plan.Job)
	} else {
		o.awake[j.plan.Job] = j
	}
}

// all yields the jobs in the order of their IDs, and skips those that end meanwhile.
func (o *openJobs) all() iter.Seq[*job] {
	if o.sorted == nil {
		o.sorted = sortJobs(o.byID)
	}
	return stillOpen(o.sorted)
}

// active is like all for the jobs that are awake.
func (o *openJobs) active() iter.Seq[*job] { return stillOpen(sortJobs(o.awake)) }

// due is like all for the jobs that need a tick.
func (o *openJobs) due(now time.Time) iter.Seq[*job] {
	if now.Sub(o.swept) < scheduler.RestEvery {
		return o.active()
	}
	o.swept = now
	return o.all()
}

func sortJobs(jobs map[protocol.CID]*job) []*job {
	ids := slices.Sorted(maps.Keys(jobs))
	sorted := make([]*job, len(ids))
	for i, id := range ids {
		sorted[i] = jobs[id]
	}
	return sorted
}

func stillOpen(jobs []*job) iter.Seq[*job] {
	return func(yield func(*job) bool) {
		for _, j := range jobs {
			if !j.closed && !yield(j) {
				return
			}
		}
	}
}
