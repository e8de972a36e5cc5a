package scheduler

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// Dependencies tracks the jobs that must meet their conditions before a job starts; see protocol.Manifest.After.
//
// A dependency may expire or be deleted while the job still waits for another one, or for a node. The
// coordinator therefore records each met condition in a Cleared fact, and an unmet one by failing the job.
//
// An update does not end a service, so the condition passes to the successor. That is recorded too, because
// the replaced versions expire. All lists and keys hold the IDs of the manifest.
type Dependencies struct {
	all        []protocol.CID
	condition  func(protocol.CID) protocol.Condition
	pending    []protocol.CID
	unrecorded []protocol.CID          // no Cleared fact lists them; includes the pending ones
	waiting    map[protocol.CID]string // what is known about each pending job
	unknown    []protocol.CID          // the pending jobs that no live node knows
	failure    string                  // why the job can never start, or ""
	blamed     protocol.CID            // the job that failure is about

	updated   map[protocol.CID]protocol.UpdatedDependency // the latest known version of each replaced service
	newUpdate bool                                        // no Cleared fact lists one of those

	outputs map[protocol.CID]protocol.Fingerprint // of the met ones; nil unless the job is one of scripts
}

func newDependencies(m *protocol.Manifest) Dependencies {
	d := Dependencies{all: m.After, condition: m.ConditionOf, pending: slices.Clone(m.After), unrecorded: slices.Clone(m.After)}
	if len(m.After) > 0 && m.Traits().Scripts {
		d.outputs = map[protocol.CID]protocol.Fingerprint{}
	}
	return d
}

// Pending returns the jobs whose state the caller must pass to Observe from time to time.
func (d *Dependencies) Pending() []protocol.CID {
	jobs := slices.Clone(d.pending)
	for i, job := range jobs {
		jobs[i] = d.current(job)
	}
	return jobs
}

// IsObserved reports whether every pending job has been passed to Observe.
func (d *Dependencies) IsObserved() bool {
	return !slices.ContainsFunc(d.pending, func(job protocol.CID) bool { return d.waiting[job] == "" })
}

// current returns the job that has replaced a dependency, or else the dependency itself.
func (d *Dependencies) current(job protocol.CID) protocol.CID { return cmp.Or(d.updated[job].Job, job) }

// follow notes a version of a service, unless a later one is known.
func (d *Dependencies) follow(u protocol.UpdatedDependency) {
	if u.Index < 0 || u.Index >= len(d.all) || u.Updates <= d.updated[d.all[u.Index]].Updates {
		return
	}
	if d.updated == nil {
		d.updated = map[protocol.CID]protocol.UpdatedDependency{}
	}
	d.updated[d.all[u.Index]] = u
}

// Observe records the state of a job, which is nil if no live node knows it. It ignores jobs that
// are not pending. For a job that has ended, st.Running counts the runs that have yet to exit.
func (d *Dependencies) Observe(job protocol.CID, st *protocol.JobState) {
	for at := len(d.pending) - 1; at >= 0; at-- { // several versions may have the same successor
		if d.current(d.pending[at]) == job {
			d.observe(at, st)
		}
	}
}

// observe is Observe for the pending dependency with the given index, which it may remove.
func (d *Dependencies) observe(at int, st *protocol.JobState) {
	job := d.pending[at]
	if d.waiting == nil {
		d.waiting = map[protocol.CID]string{}
	}
	d.unknown = lists.Without(d.unknown, job)
	if job == d.blamed { // it may have reopened
		d.failure = ""
	}
	if st == nil {
		d.unknown = append(d.unknown, job)
		d.waiting[job] = fmt.Sprintf("job %s, which no live node knows", d.current(job))
		return
	}
	if next := successorOf(st); next.Defined() {
		d.follow(protocol.UpdatedDependency{Index: slices.Index(d.all, job), Updates: d.updated[job].Updates + 1, Job: next})
		d.newUpdate = true
		delete(d.waiting, job)
		return
	}

	name := fmt.Sprintf("job %s", d.current(job))
	if st.Name != "" {
		name += fmt.Sprintf(" (%q)", st.Name)
	}
	failure := failureOf(st)
	succeeded := failure == "" && st.State == protocol.StateFinal && countsAllCommands(st)
	switch condition := d.condition(job); {
	case st.Cause == protocol.CauseConflict && st.Removal == nil:
		d.waiting[job] = "a choice between the different results of " + name + ", or of a job before that"
	case failure == "" && !succeeded:
		d.waiting[job] = name + " to finish"
	case condition == protocol.AfterSuccess && !succeeded:
		d.failure = DependencyFailed + name + " " + failure
		d.blamed = job
	case condition == protocol.AfterFailure && succeeded:
		d.failure = "it did not start, because it was to run only after a failure, and " + name + " succeeded"
		d.blamed = job
	case !succeeded && st.Running > 0:
		d.waiting[job] = "the tasks of " + name + " to exit"
	default:
		d.pending = slices.Delete(d.pending, at, at+1)
		d.noteOutput(job, st.Outcome())
	}
}

func (d *Dependencies) noteOutput(job protocol.CID, output protocol.Fingerprint) {
	if d.outputs != nil && output != 0 {
		d.outputs[job] = output
	}
}

// basis returns the outcomes of dependencies that any Cleared fact records.
func (d *Dependencies) basis(l *Ledger) (all []protocol.Basis) {
	seen := map[protocol.Basis]bool{}
	for _, s := range l.facts.job[protocol.Cleared] {
		for _, b := range d.basisIn(s.open.Met) {
			if !seen[b] && len(all) < protocol.MaxBasis {
				seen[b] = true
				all = append(all, b)
			}
		}
	}
	return all
}

func (d *Dependencies) basisIn(met *protocol.Met) (all []protocol.Basis) {
	for at, output := range lists.First(len(met.Jobs), met.Outputs) {
		if i := met.Jobs[at]; i >= 0 && i < len(d.all) && output != 0 {
			all = append(all, protocol.Basis{Job: d.all[i], Output: output})
		}
	}
	return all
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

// successorOf returns the job that has replaced a service, if any.
func successorOf(st *protocol.JobState) protocol.CID {
	if !st.State.Ended() || st.Cause != protocol.CauseReplaced || st.Service == nil {
		return ""
	}
	return st.Service.Successor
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

// updatesIn counts the updates of dependencies that a fact reflects.
func updatesIn(f *protocol.Fact) (n int) {
	if f.Met == nil {
		return 0
	}
	for _, u := range f.Met.Updated {
		n += u.Updates
	}
	return n
}

// apply notes the met conditions and the updates that a fact in the ledger lists.
func (d *Dependencies) apply(f *protocol.Fact) {
	if f.Met == nil {
		return
	}
	for _, u := range f.Met.Updated {
		d.follow(u)
	}
	for _, b := range d.basisIn(f.Met) {
		d.noteOutput(b.Job, b.Output)
	}
	for _, i := range metBy(f) {
		if i >= 0 && i < len(d.all) {
			d.pending = lists.Without(d.pending, d.all[i])
			d.unrecorded = lists.Without(d.unrecorded, d.all[i])
		}
	}
}

// record returns the effect that records all met conditions and updates so far, if any is new. Started means
// that one of the job's tasks is claimed or done, which proves that an earlier coordinator saw all
// dependencies meet theirs.
func (d *Dependencies) record(job protocol.CID, started bool) []Effect {
	if started {
		d.pending = nil
	}
	if len(d.unrecorded) == len(d.pending) && !d.newUpdate {
		return nil
	}
	d.newUpdate = false
	d.unrecorded = slices.Clone(d.pending)
	met := &protocol.Met{}
	for i, dependency := range d.all {
		if !slices.Contains(d.pending, dependency) {
			met.Jobs = append(met.Jobs, i)
		} else if u, replaced := d.updated[dependency]; replaced {
			met.Updated = append(met.Updated, u)
		}
	}
	if len(d.outputs) > 0 {
		for _, i := range met.Jobs {
			met.Outputs = append(met.Outputs, d.outputs[d.all[i]])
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
		first = fmt.Sprintf("job %s to finish", d.current(d.pending[0]))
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
