package scheduler

import (
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// Dependencies tracks the jobs that must meet their conditions before a job starts; see protocol.Manifest.After.
//
// A dependency may expire or be deleted while the job still waits for another one, or for a node. The
// coordinator therefore records each met condition in a Cleared fact, and an unmet one by failing the job.
type Dependencies struct {
	all        []protocol.CID
	condition  func(protocol.CID) protocol.Condition
	pending    []protocol.CID
	unrecorded []protocol.CID          // no Cleared fact lists them; includes the pending ones
	waiting    map[protocol.CID]string // what is known about each pending job
	unknown    []protocol.CID          // the pending jobs that no live node knows
	failure    string                  // why the job can never start, or ""
	blamed     protocol.CID            // the job that failure is about
}

func newDependencies(m *protocol.Manifest) Dependencies {
	return Dependencies{all: m.After, condition: m.ConditionOf, pending: slices.Clone(m.After), unrecorded: slices.Clone(m.After)}
}

// Pending returns the jobs whose state the caller must pass to Observe from time to time.
func (d *Dependencies) Pending() []protocol.CID { return slices.Clone(d.pending) }

// Observe records the state of a job, which is nil if no live node knows it. It ignores jobs that
// are not pending.
func (d *Dependencies) Observe(job protocol.CID, st *protocol.JobState) {
	at := slices.Index(d.pending, job)
	if at < 0 {
		return
	}
	if d.waiting == nil {
		d.waiting = map[protocol.CID]string{}
	}
	d.unknown = lists.Without(d.unknown, job)
	if job == d.blamed { // it may have reopened
		d.failure = ""
	}
	if st == nil {
		d.unknown = append(d.unknown, job)
		d.waiting[job] = fmt.Sprintf("job %s, which no live node knows", job)
		return
	}
	name := fmt.Sprintf("job %s", job)
	if st.Name != "" {
		name += fmt.Sprintf(" (%q)", st.Name)
	}
	failure := failureOf(st)
	succeeded := failure == "" && st.State == protocol.StateFinal && countsAllCommands(st)
	if st.State.Ended() && st.Cause == protocol.CauseReplaced {
		failure, succeeded = "", true
	}
	switch condition := d.condition(job); {
	case failure == "" && !succeeded:
		d.waiting[job] = name + " to finish"
	case condition == protocol.AfterSuccess && !succeeded:
		d.failure = DependencyFailed + name + " " + failure
		d.blamed = job
	case condition == protocol.AfterFailure && succeeded:
		d.failure = "it did not start, because it was to run only after a failure, and " + name + " succeeded"
		d.blamed = job
	default:
		d.pending = slices.Delete(d.pending, at, at+1)
	}
}

// mayStillHold reports whether this node has seen every dependency succeed, or has watched them and seen none
// fail.
func (d *Dependencies) mayStillHold() bool {
	return len(d.pending) == 0 || d.waiting != nil && d.failure == ""
}

// forget drops what was observed but not recorded of the jobs, whose outcomes may have changed.
func (d *Dependencies) forget() {
	d.pending = slices.Clone(d.unrecorded)
	d.waiting = nil
	d.unknown = nil
	d.failure = ""
}

// failureOf says how a job has ended without success, or returns "".
func failureOf(st *protocol.JobState) string {
	switch {
	case st.State == protocol.StateFailed:
		return "failed"
	case st.State == protocol.StateCancelled:
		return "was cancelled"
	case st.State == protocol.StateFinal && st.Unwell > 0:
		return fmt.Sprintf("ended with %d of %d commands failed", st.Unwell, st.Parts)
	}
	return ""
}

// countsAllCommands reports whether a final state counts every failed command. A node can learn
// that a job is final before it has all the receipts.
func countsAllCommands(st *protocol.JobState) bool {
	return !st.Errands || st.CommandsDone >= st.Parts || st.Done >= st.Total
}

// metBy returns the indexes of the dependencies that a fact lists.
func metBy(f *protocol.Fact) []int {
	if f.Met == nil {
		return nil
	}
	return f.Met.Jobs
}

// apply notes the met conditions that a fact in the ledger lists.
func (d *Dependencies) apply(f *protocol.Fact) {
	for _, i := range metBy(f) {
		if i >= 0 && i < len(d.all) {
			d.pending = lists.Without(d.pending, d.all[i])
			d.unrecorded = lists.Without(d.unrecorded, d.all[i])
		}
	}
}

// record returns the effect that records all met conditions so far, if any of them is new. Started means
// that one of the job's tasks is claimed or done, which proves that an earlier coordinator saw all
// dependencies meet theirs.
func (d *Dependencies) record(job protocol.CID, started bool) []Effect {
	if started {
		d.pending = nil
	}
	if len(d.unrecorded) == len(d.pending) {
		return nil
	}
	d.unrecorded = slices.Clone(d.pending)
	met := &protocol.Met{}
	for i, dependency := range d.all {
		if !slices.Contains(d.pending, dependency) {
			met.Jobs = append(met.Jobs, i)
		}
	}
	return []Effect{Record{Fact: protocol.Fact{Job: job, Kind: protocol.Cleared, Met: met}}}
}

// decide returns what a blocked job waits for, or the effect that ends it.
func (d *Dependencies) decide(job protocol.CID) ([]Effect, wait) {
	if d.failure != "" {
		return []Effect{Conclude{Job: job, Text: d.failure, Cause: protocol.CauseDependency}}, wait{}
	}
	first, known := d.waiting[d.pending[0]]
	if !known {
		first = fmt.Sprintf("job %s to finish", d.pending[0])
	}
	if more := len(d.pending) - 1; more > 0 {
		first += fmt.Sprintf(", and for %d more", more)
	}
	return nil, wait{"it waits for " + first, d.cause()}
}

// cause classifies what decide says that the job waits for. A job that no node knows may never end.
func (d *Dependencies) cause() protocol.Cause {
	if slices.Contains(d.unknown, d.pending[0]) {
		return protocol.CauseOther
	}
	return protocol.CauseDependency
}

// DependencyFailed starts the error of a job that ended because a dependency did not succeed.
const DependencyFailed = "it did not start, because its dependency did not succeed: "
