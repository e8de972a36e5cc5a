package scheduler

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/failure"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

// readBackoff spaces the attempts of a task that fails to read an input.
//
// An input that no live node can provide does not fail the task, nor the job while the input may
// still return: its holders may be on the other side of a partition. Inputs that can be recomputed
// are. For the others, the task is retried with backoff and the job reports what it is waiting for.
// Only the job's deadline ends the wait.
var readBackoff = backoff.Policy{First: 250 * time.Millisecond, Max: 10 * time.Second}

// leftoverWait is how long a later rank may outlast the claim of its first rank's node. It goes on voiding failures
// meanwhile, because that node may still return.
const leftoverWait = 30 * time.Second

// inputBackoff is the retry state of a task that could not read an input.
type inputBackoff struct {
	times int
	until time.Time
	lost  protocol.CID
}

// retries applies package failure to a job: it presents each task's case, and holds the timing of the next runs.
// The failures themselves are in the ledger.
//
// Invariants:
//   - A task that cannot read an input is delayed by at most readBackoff.Max, and never given up.
//   - Failures to read an input lead to at most one Check for each task and tick.
type retries struct {
	plan    *Plan
	clock   *jobClock
	cluster *cluster
	claims  *claimTracker
	space   *spaceWait
	blame   *failure.Blame

	failedAt  map[protocol.Key]time.Time    // the last failure of each task
	attempts  map[protocol.Key]time.Time    // when the next attempt of a task is due; see dueAt
	leftovers map[protocol.Key]time.Time    // until when a rank that has voided a task's failure may last
	inputs    map[protocol.Key]inputBackoff // tasks that could not read an input
	unchecked map[protocol.Key]bool         // such failures that checkInputs has not seen yet

	delivered     map[peer.ID]time.Time      // see workedAt
	unavailable   map[peer.ID]bool           // the nodes whose latest run found them unable to run the job
	seats         map[protocol.Key][]peer.ID // the nodes of the latest award of each unfinished task with ranks
	mayOweRefunds bool                       // see Steward.refund
}

func newRetries(s *Steward) *retries {
	return &retries{
		plan: s.plan, clock: s.clock, cluster: s.cluster, claims: s.claims, space: s.space, blame: failure.NewBlame(s.plan.Manifest),
		failedAt:    map[protocol.Key]time.Time{},
		attempts:    map[protocol.Key]time.Time{},
		leftovers:   map[protocol.Key]time.Time{},
		inputs:      map[protocol.Key]inputBackoff{},
		unchecked:   map[protocol.Key]bool{},
		delivered:   map[peer.ID]time.Time{},
		unavailable: map[peer.ID]bool{},
		seats:       map[protocol.Key][]peer.ID{},
	}
}

// rule returns the ruling on task k.
func (r *retries) rule(k protocol.Key) failure.Ruling {
	p := r.plan
	c := failure.Case{
		Manifest: p.Manifest, Runs: p.Ledger.Failures(k), Blame: r.blame, Crowded: p.Ledger.facts.failed >= maxFailures/2,
		Voided: slices.ContainsFunc(p.Ledger.tasks.get(k).receipts, p.merger.isVoided),
	}
	if len(c.Runs) == 0 && p.Manifest.Policy.Tries < 2 {
		return failure.Ruling{}
	}

	if digest, known := p.InputsDigest(k); known { // failures on other inputs prove nothing
		c.Runs = slices.DeleteFunc(c.Runs, func(f *protocol.Fact) bool { return f.Run.Inputs != digest })
	}
	for _, n := range r.eligible(k) {
		c.Capable = append(c.Capable, n.ID)
	}
	return failure.Judge(c)
}

// failed records a failed run that has just entered the ledger.
func (r *retries) failed(now time.Time, by peer.ID, run *protocol.Failure) {
	k := run.Task
	r.failedAt[k] = now
	r.blameFor(failure.Where(r.plan.Manifest, &protocol.Fact{By: by, Run: run}), run)
	switch fault := failure.FaultOf(run); {
	case fault == failure.Program && !run.NotBefore.IsZero():
		r.attempts[k] = now
	case fault == failure.Program:
		r.attempts[k] = now.Add(r.rule(k).Delay)
	case fault == failure.Crash:
		if delay := failure.CrashDelay(r.plan.Ledger.Failures(k)); delay > 0 {
			r.attempts[k] = now.Add(delay)
		}
	case fault == failure.Unavailable:
		r.unavailable[by] = true
	case run.Kind == protocol.FailInput:
		times := r.inputs[k].times
		wait := readBackoff.Delay(times)
		r.inputs[k] = inputBackoff{times: times + 1, until: now.Add(wait), lost: run.Lost}
		r.unchecked[k] = true
	}
}

// blameFor passes a failed run to the Blame. The run's record may have arrived after the end of its task.
func (r *retries) blameFor(on peer.ID, run *protocol.Failure) {
	k := run.Task
	if len(r.plan.Manifest.Stages[k.Stage].Steps) == 0 {
		return
	}
	r.blame.Failed(on, run)

	ranThere := func(e entry) bool { return e.open.Worker == on }
	isProof := r.plan.succeeded(k) && r.nodesNeeded(k) == 1 && !slices.ContainsFunc(r.plan.Ledger.tasks.get(k).receipts, ranThere)
	switch {
	case isProof:
		r.blame.Proved(k)
		r.mayOweRefunds = r.plan.failedCommands > 0
	case r.plan.isDone(k) || r.plan.withdrawn(k):
		r.blame.Ended(k)
	}
}

// received records a receipt that has just entered the ledger.
func (r *retries) received(now time.Time, receipt *protocol.Receipt) {
	k := receipt.Task
	if len(r.plan.Manifest.Stages[k.Stage].Steps) == 0 {
		return // even a broken node can link results
	}
	nodes := append(r.seats[k], receipt.Worker)
	for _, id := range nodes {
		r.delivered[id] = now
		delete(r.unavailable, id)
	}

	outcome := receipt.Outcome()
	knowsAllNodes := len(nodes) >= r.nodesNeeded(k)
	provesNothing := outcome.FailedItems > 0 || outcome.Skipped || outcome.Reused
	if provesNothing || !knowsAllNodes {
		r.blame.Ended(k)
	} else {
		r.blame.Succeeded(k, nodes...)
	}
	delete(r.seats, k)
	delete(r.attempts, k)
	mayHaveProved := len(r.plan.Ledger.facts.runs[k]) > 0
	if mayHaveProved || r.blame.Blames(receipt.Worker) {
		r.mayOweRefunds = r.plan.failedCommands > 0
	}
}

// delayed reports whether task k must not be retried yet.
func (r *retries) delayed(now time.Time, k protocol.Key) bool {
	isEarly := r.inputs[k].until.After(now) || r.dueAt(now, k).After(now) || r.leftovers[k].After(now)
	return isEarly || r.awaitsVerdict(now, k)
}

// voided delays the tasks with ranks whose failures have been voided. Only a first rank is claimed, so the run that has
// voided them may be unknown here, and would void the failure of each further attempt too.
func (r *retries) voided(now time.Time, voids *protocol.Voids) {
	if voids == nil || r.plan.Manifest.Ranks.Nodes < 2 {
		return
	}
	maps.DeleteFunc(r.leftovers, func(_ protocol.Key, until time.Time) bool { return !until.After(now) })
	for _, v := range voids.Receipts {
		r.leftovers[v.Task] = now.Add(leftoverWait)
	}
}

// awaitsVerdict reports whether task k would have been given up, if this node could not be cut off. Further runs would
// change nothing, and follow each other without a pause.
func (r *retries) awaitsVerdict(now time.Time, k protocol.Key) bool {
	hasFailed := len(r.plan.Ledger.facts.runs[k]) > 0
	return hasFailed && r.cluster.mayBePartitioned(now) && r.rule(k).Fatal != nil
}

// nodeJoined ends the waits for inputs, because the new node may have a missing input.
func (r *retries) nodeJoined() { clear(r.inputs) }

// missingInput describes an input that was unavailable at least twice, or returns "".
func (r *retries) missingInput() string {
	for _, k := range sortedKeys(r.inputs) {
		b := r.inputs[k]
		if r.plan.isDone(k) {
			delete(r.inputs, k)
		} else if b.times > 1 {
			return fmt.Sprintf("%s cannot read %s: none of the %d live nodes has a complete copy; "+
				"the task is being retried, and the job continues when a node that holds it returns",
				member.TaskSubject(r.plan.Manifest, k), b.lost, len(r.cluster.live))
		}
	}
	return ""
}

// checkInputs asks which inputs are lost, for each needed task that has failed to read one since
// the last call.
func (r *retries) checkInputs() []Effect {
	var out []Effect
	for _, k := range sortedKeys(r.unchecked) {
		if deps := r.plan.dependencies(k); len(deps) > 0 && r.plan.needed(k) {
			out = append(out, Check{Job: r.plan.Job, Task: k, Deps: deps})
		}
	}
	clear(r.unchecked)
	return out
}
