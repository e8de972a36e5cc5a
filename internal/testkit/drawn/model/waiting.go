package model

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

const (
	// maxIdle is how long a node may have room for a task that waits.
	maxIdle = 20 * time.Second
	// These bound the messages per second while nothing starts or ends.
	messagesPerWaitingJob, messagesPerRun, messagesPerNode = 2, 10, 15
)

// Sample is the number of messages that all nodes have sent until some time.
type Sample struct {
	At   time.Time
	Sent int64
}

// mayWait returns the jobs of which some task may have waited during a period.
func (q queue) mayWait(from, to time.Time) []*Job {
	return filter(q.Jobs, func(j *Job) bool {
		last, hasStarted := q.lastStarts[j]
		if !j.Canceled.IsZero() && j.Canceled.After(last) {
			last = j.Canceled
		} else if !hasStarted || j.IsStanding() {
			last = q.now
		}
		return j.Submitted.Before(to) && last.After(from)
	})
}

// firstRuns returns the first run of each task that needs nothing but room in order to start.
func (q queue) firstRuns(j *Job) (firsts []Run) {
	if !q.isPlain(j) {
		return nil
	}
	for _, r := range RunsOf(j, q.runs) {
		if !slices.ContainsFunc(firsts, func(first Run) bool { return first.Index == r.Index }) {
			firsts = append(firsts, r)
		}
	}
	if j.Op.Has(story.AtOnce) || j.Kind() == story.Map { // a map calls its function for several items in a row
		return firsts[:1]
	}
	return filter(firsts, func(r Run) bool { return q.IsCalm(j.Submitted, r.Began) })
}

// checkIdle checks that no capable node has had room while a task of a job waited.
func (q queue) checkIdle(j *Job) []Failure {
	firsts := q.firstRuns(j)
	if len(firsts) == 0 {
		return nil
	}
	last := firsts[len(firsts)-1]
	for _, n := range q.workers(j) {
		if !n.IsNear(j.Owner) || n.Has(story.Late) {
			continue
		}
		for from := j.Submitted; from.Add(maxIdle).Before(last.Began); from = from.Add(time.Second) {
			if q.hasRoom(n, j, from, from.Add(maxIdle)) {
				waited := last.Began.Sub(j.Submitted)
				return q.fail(IdleNode, j, "task %s waited for %s, and %s had room", last.Index, waited, n.Name())
			}
		}
	}
	return nil
}

// hasRoom reports whether a node could have run a task of a job throughout a period.
func (q queue) hasRoom(n *Node, j *Job, from, to time.Time) bool {
	runs := filter(q.runs, func(r Run) bool { return r.Node == n.Name() && r.overlaps(from, to) })
	for _, other := range q.mayWait(from, to) {
		// Ranks reserve even idle nodes until they have enough. A large task reserves what becomes free.
		isLarge := other.slots() > 1 || other.Op.Has(story.GPU)
		mayReserve := other.ranks() > 1 || isLarge && len(runs) > 0
		if mayReserve && other != j && other.fits(n) {
			return false
		}
	}

	for _, r := range runs { // a node is fullest when some run has just begun
		moment := r.Began
		if moment.Before(from) {
			moment = from
		}
		running := filter(runs, func(r Run) bool { return r.overlaps(moment, moment.Add(time.Nanosecond)) })
		if !q.fitsBeside(n, j, running) {
			return false
		}
	}
	return true
}

// fitsBeside reports whether some runs leave a node the slots and the GPU for a task of a job.
func (q queue) fitsBeside(n *Node, j *Job, running []Run) bool {
	free := n.Slots()
	for _, r := range running {
		other := find(q.Jobs, r.isOf)
		switch {
		case other == nil:
			free--
		case other.Op.Has(story.GPU) && j.Op.Has(story.GPU):
			return false
		default:
			free -= other.slots()
		}
	}
	return free >= j.slots()
}

// checkMessages returns a failure for the first period in which waiting has cost too many messages.
func (q queue) checkMessages(samples []Sample) []Failure {
	for i := 1; i < len(samples); i++ {
		from, to := samples[i-1].At, samples[i].At
		settled := from.Add(-decisionTime)
		waiting := q.mayWait(settled, to)
		witness := find(waiting, func(j *Job) bool { return q.isPlain(j) && q.starts[j].After(to) })
		if witness == nil || !q.isSteady(settled, to) || !q.IsCalm(from, to) {
			continue
		}

		running := filter(q.runs, func(r Run) bool { return r.overlaps(settled, to) })
		isParent := func(j *Job) bool { // it runs meanwhile, and asks for its subtask
			return j.Op.Has(story.Nested) && (slices.Contains(waiting, j) || len(RunsOf(j, running)) > 0)
		}
		if slices.ContainsFunc(q.Jobs, isParent) {
			continue
		}
		limit := len(q.Nodes)*(messagesPerNode+messagesPerWaitingJob*len(waiting)) + messagesPerRun*len(running)
		rate := float64(samples[i].Sent-samples[i-1].Sent) / to.Sub(from).Seconds()
		if rate <= float64(limit) {
			continue
		}

		const format = "%d waiting jobs cause %.0f messages a second, want at most %d"
		failure := q.Fail(Chatter, witness, q.now, format, len(waiting), rate, limit)
		for _, j := range waiting {
			failure = failure.With("beside-" + string(j.Kind()))
		}
		if rate < 2*float64(limit) {
			failure = failure.With("below-double")
		}
		return []Failure{failure}
	}
	return nil
}

// NoteRead records that a user has read a job's result and logs, or has begun to poll its status. That costs messages
// that no waiting job has caused.
func (m *Mesh) NoteRead(now time.Time) { m.reads = append(m.reads, now) }

// isSteady reports whether no job has arrived during a period, no run has begun or ended, and no result was read.
func (q queue) isSteady(from, to time.Time) bool {
	isWithin := func(t time.Time) bool { return t.After(from) && !t.After(to) }
	hasArrivals := slices.ContainsFunc(q.Jobs, func(j *Job) bool { return isWithin(j.Submitted) })
	hasChanges := slices.ContainsFunc(q.runs, func(r Run) bool { return isWithin(r.Began) || isWithin(r.Ended) })
	return !hasArrivals && !hasChanges && !slices.ContainsFunc(q.reads, isWithin)
}
