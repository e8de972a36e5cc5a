package model

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

const (
	// StopTime is how long a run may outlast its job's cancellation. A simulated program needs no grace period.
	StopTime = 2 * decisionTime
	// decisionTime is how long a job takes to enter the queues, and a cancellation to reach the workers.
	decisionTime = 3 * time.Second
	// spareOvertakers may start before an earlier job, beyond one for each slot.
	spareOvertakers = 3
	// spareRuns covers the backup runs of a Go function, and its attempts by default.
	spareRuns = 10
)

// Run is one start of a program. Only a simulation sees them all.
type Run struct {
	Job          string // its ID or its name
	Index        string
	Attempt      int // of a Go function, from 1
	Node         string
	Began, Ended time.Time // Ended is zero while it runs
	Output       string
	Resumed      bool
	Status       int
	Stopped      bool // by its node, before its last step
}

func (r Run) overlaps(from, to time.Time) bool {
	return r.Began.Before(to) && (r.Ended.IsZero() || r.Ended.After(from))
}

func (r Run) isOf(j *Job) bool { return r.Job == j.Name() || r.Job == j.ID }

// RunsOf returns the runs of a job.
func RunsOf(j *Job, all []Run) []Run {
	return filter(all, func(r Run) bool { return r.isOf(j) })
}

// CheckRuns checks when, where and how often the tasks of all jobs have started. The runs are in that order.
func (m *Mesh) CheckRuns(runs []Run, samples []Sample, now time.Time) (failures []Failure) {
	q := queue{Mesh: m, runs: runs, now: now, starts: map[*Job]time.Time{}, lastStarts: map[*Job]time.Time{}}
	for _, j := range m.Jobs {
		if own := RunsOf(j, runs); len(own) > 0 {
			q.starts[j] = own[0].Began
			q.lastStarts[j] = own[len(own)-1].Began
		}
	}

	for _, j := range m.Jobs {
		failures = slices.Concat(failures, q.checkPlaces(j), q.checkCount(j), q.checkBackoff(j), q.checkIdle(j), q.checkStanding(j))
	}
	return slices.Concat(failures, q.checkOrder(), q.checkMessages(samples))
}

type queue struct {
	*Mesh
	runs       []Run
	starts     map[*Job]time.Time // of the first run
	lastStarts map[*Job]time.Time
	now        time.Time
}

func (q queue) fail(rule Rule, j *Job, format string, args ...any) []Failure {
	return []Failure{q.Fail(rule, j, q.now, format, args...)}
}

// checkPlaces checks that a job has run only where and when it was allowed to.
func (q queue) checkPlaces(j *Job) []Failure {
	for _, r := range RunsOf(j, q.runs) {
		if !j.fits(q.Node(r.Node)) {
			return q.fail(WrongResult, j, "it has run on %s, which does not meet its requirements", r.Node)
		}
		if j.isDelayed() && r.Began.Before(j.Submitted.Add(story.Delay)) {
			return q.fail(WrongOrder, j, "it has run before its time")
		}
		isLate := !j.Canceled.IsZero() && r.Began.After(j.Canceled.Add(decisionTime))
		if isLate && q.IsCalm(j.Canceled, r.Began) {
			return q.fail(TooManyRuns, j, "a run began %s after its cancellation", r.Began.Sub(j.Canceled))
		}
		deadline := j.Canceled.Add(StopTime)
		isDue := !j.Canceled.IsZero() && deadline.Before(q.now)
		if isDue && r.overlaps(deadline, deadline) && q.IsCalm(j.Canceled, deadline) {
			return q.fail(Stuck, j, "a run on %s has gone on after its cancellation", r.Node)
		}
	}
	return nil
}

// checkCount checks that failures, faults and preemptions explain each further run of a task.
func (q queue) checkCount(j *Job) []Failure {
	own := RunsOf(j, q.runs)
	if j.IsStanding() || len(own) == 0 {
		return nil
	}
	limit := j.tries()
	for _, f := range q.faultsIn(j.Submitted, q.lastStarts[j]) {
		limit += 2
		if f.verb == story.Cut || f.verb == story.Freeze { // each side counts its own attempts, and a simulated freeze is a cut
			limit += j.tries()
		}
	}
	if j.Script.Has(program.Flaky) && limit > 1 && len(j.Indexes()) > 1 { // another task's success may refund an attempt
		limit++
	}
	if j.Op.Has(story.Preemptible) {
		limit += len(q.runs) - len(own)
	}
	if j.Kind() == story.Call || j.Kind() == story.Map {
		limit += spareRuns
	}

	limit *= j.ranks()

	nodes := map[string][]string{} // of each task's runs
	for _, r := range own {
		nodes[r.Index] = append(nodes[r.Index], r.Node)
	}
	for _, index := range j.Indexes() {
		if len(nodes[index]) <= limit {
			continue
		}
		failure := q.Fail(TooManyRuns, j, q.now, "task %s has started more than %d times, on %v", index, limit, nodes[index])
		if len(slices.Compact(nodes[index][:limit])) == 1 {
			failure = failure.With("on-one-node")
		}
		return []Failure{failure}
	}
	return nil
}

// isPlain reports whether a job has only waited for room, in a calm mesh, and has then started.
func (q queue) isPlain(j *Job) bool {
	start, hasStarted := q.starts[j]
	needsOnlyRoom := j.After == nil && j.ranks() == 1 && !j.isDelayed() && !j.Op.Has(story.Nested)
	return hasStarted && needsOnlyRoom && q.IsCalm(j.Submitted, start)
}

// checkOrder checks that few jobs have started before a job of a higher rank. It returns the first failure for equal
// priorities, and the first for different ones.
func (q queue) checkOrder() (failures []Failure) {
	limit := spareOvertakers
	for _, n := range q.Nodes {
		limit += n.Slots()
	}

	plain := filter(q.Jobs, q.isPlain)
	for _, samePriority := range []bool{true, false} {
		overtakers := func(j *Job) int {
			return len(filter(plain, func(other *Job) bool {
				isMeanwhile := q.starts[other].After(j.Submitted.Add(decisionTime)) && q.starts[other].Before(q.starts[j])
				hasSamePriority := j.Op.Has(story.Priority) == other.Op.Has(story.Priority)
				return isMeanwhile && j.ranksBefore(other) && hasSamePriority == samePriority
			}))
		}
		if j := find(plain, func(j *Job) bool { return overtakers(j) > limit }); j != nil {
			failure := q.Fail(WrongOrder, j, q.now, "%d jobs that rank after it have overtaken it", overtakers(j))
			failures = append(failures, failure.With(orderTraits[samePriority]))
		}
	}
	return failures
}

var orderTraits = map[bool]string{true: "earlier", false: "more-urgent"}

// ranksBefore reports whether a job must start before another of the same submitter, kind and needs.
func (j *Job) ranksBefore(other *Job) bool {
	isAlike := j.Owner == other.Owner && j.Kind() == other.Kind() && !j.IsStanding()
	for _, option := range []story.Word{story.Cores, story.GPU, story.On, story.Preemptible, story.Timeout} {
		isAlike = isAlike && j.Op.Has(option) == other.Op.Has(option) && j.Op.Value(option) == other.Op.Value(option)
	}
	if isUrgent := j.Op.Has(story.Priority); isUrgent != other.Op.Has(story.Priority) {
		return isAlike && isUrgent
	}
	return isAlike && j.Submitted.Before(other.Submitted)
}

// checkStanding checks the output of the runs of a service or a schedule, which have no single result.
func (q queue) checkStanding(j *Job) []Failure {
	if !j.IsStanding() {
		return nil
	}
	states := j.runLocally("0", state{files: j.sent})
	want := states[len(states)-1].output
	for _, r := range RunsOf(j, q.runs) {
		hasSucceeded := !r.Ended.IsZero() && !r.Stopped && r.Status == 0
		isWhole := hasSucceeded && !r.Resumed
		if differences := outputDifferences(r.Output, want, false); isWhole && len(differences) > 0 {
			failure := q.Fail(WrongResult, j, q.now, "a run on %s: %s", r.Node, differences[0].text)
			if isVariable(differences[0].subject) {
				failure = failure.With(j.variableTraits()...)
			}
			return []Failure{failure}
		}
	}
	return nil
}

// ServesAfter reports whether a service or a schedule has to get a run going once the faults have ended.
func (m *Mesh) ServesAfter(j *Job, now time.Time) bool {
	alwaysFails := j.Kind() == story.Service && j.Script.Has(program.Exit)
	return j.Canceled.IsZero() && m.MustEnd(j, now) && !alwaysFails
}
