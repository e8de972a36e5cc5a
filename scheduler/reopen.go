package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// A failure must not destroy a success or a live run that its author did not know of. Any node that has such
// evidence objects with a Reopened fact, before it acts on the failure. The evidence is first-hand: a run on
// the node itself, a recent heartbeat, or a result in its own store. An objection therefore ends once its
// reason is gone, and merge.go derives the outcome from the facts alone.

const (
	// minReopenWait is how long a coordinator at least collects claims and receipts after its job has reopened.
	minReopenWait = time.Second
	// rivalWindow is how long after a coordinator has stepped down it may still get an end that another stated
	// while both were active. The fact comes with an announcement at the latest.
	rivalWindow = 2 * protocol.DigestEvery
	// maxEpochs bounds how often a job reopens. That stops a node whose result the others keep failing to reach.
	maxEpochs = 256
)

// Witness is what a node knows of a job first-hand.
type Witness interface {
	// Live returns the job's tasks that run on this node, and have not been told to stop.
	Live() []protocol.Key
	// FirstRank returns the node of the first rank of a task that has started a rank on this node, or "".
	FirstRank(k protocol.Key) peer.ID
	// Holds reports whether this node stores all of a result.
	Holds(result protocol.CID) bool
}

// objection is the evidence against a failure.
type objection struct {
	why      string // "" if there is none
	voids    []protocol.Voided
	receipts []protocol.SignedReceipt // the successes, which the coordinators may lack
}

// Object returns the effects that reopen the job, if its ledger has a failure that would destroy work. The
// caller must call it on every node after it has added records or started a task, and before it acts on the
// job's end.
func (s *Steward) Object(now time.Time, w Witness) []Effect {
	suspects := s.rivals.takeSuspects()
	if !s.mayReopen(now) {
		return nil
	}

	var o objection
	switch end := s.plan.Ended(); {
	case end == nil:
		s.rivals.outlive(now, suspects, &o)
		s.defendAtOnce(w, &o)
		s.findSuccesses(s.plan.Ledger.demoted(s.plan.isFailure), w, &o)
	case end.Voidable():
		s.objectToEnd(now, end, w, &o)
	}
	return s.stateObjection(o)
}

// voidFailures returns the effect with which the active coordinator voids the failures of the tasks that recent
// heartbeats have shown to be running. One fact covers a whole round of heartbeats.
func (s *Steward) voidFailures(now time.Time) []Effect {
	if len(s.rivals.suspects) == 0 || now.Sub(s.rivals.voided) < protocol.PingEvery {
		return nil
	}
	s.rivals.voided = now
	suspects := s.rivals.takeSuspects()
	if s.plan.Ended() != nil || !s.mayReopen(now) {
		return nil
	}

	var o objection
	s.rivals.outlive(now, suspects, &o)
	return s.stateObjection(o)
}

// mayReopen reports whether the job merges, and neither a user nor its deadline has ended it. Reopening a
// job does not stop other jobs that have started because of its void outcome.
func (s *Steward) mayReopen(now time.Time) bool {
	ledger := s.plan.Ledger
	if !ledger.merges || ledger.Epoch() >= maxEpochs {
		return false
	}
	for _, kind := range []protocol.FactKind{protocol.Cancelled, protocol.Stopped, protocol.Removed} {
		if ledger.Fact(kind) != nil {
			return false
		}
	}
	until := s.plan.Manifest.RunUntil
	return until.IsZero() || !s.clock.at(now).After(until)
}

// objectToEnd collects the evidence against an end that reports failures.
func (s *Steward) objectToEnd(now time.Time, end *protocol.Fact, w Witness, o *objection) {
	data := DataStage(s.plan.Manifest)
	// A job fails only when no run is left, so any run contradicts that. It is final only when all are done.
	contradicts := func(k protocol.Key) bool {
		if end.Kind == protocol.Final {
			return k.Stage == data && end.Verdict.Failed.Has(k.Index) && s.plan.keepsLiveRuns(k)
		}
		return len(s.plan.Manifest.Stages[k.Stage].Steps) > 0 && !s.plan.succeeded(k) && !s.plan.withdrawn(k)
	}

	for _, k := range w.Live() {
		if !contradicts(k) {
			continue
		}
		o.why = describeLiveRun(k, s.self)
		s.defend(k, w, o)
	}
	// A coordinator that was in touch until now may simply have had a run's end before this node.
	authorWasAway := end.By != s.self && now.Sub(s.role.lastHeard(end.By)) >= protocol.ClaimTTL
	for _, k := range sortedKeys(s.claims.primary.of) {
		by, live := s.rivals.liveRun(now, k)
		if !live || !contradicts(k) {
			continue
		}
		if authorWasAway {
			o.why = describeLiveRun(k, by)
		}
		s.rivals.outlive(now, []protocol.Key{k}, o)
	}

	var failed []protocol.Key
	for index := range end.Verdict.Failed.All() {
		if k := (protocol.Key{Stage: data, Index: index}); s.plan.tasks.contains(k) {
			failed = append(failed, k)
		}
	}
	s.findSuccesses(failed, w, o)

	// After a short partition, the heartbeats that a connection has held back arrive just before the end. That
	// both nodes were active then shows that they were apart.
	bothActed := end.By != s.self && s.role.actedSince(now.Add(-rivalWindow))
	wereApart := authorWasAway || bothActed
	if o.why == "" && end.Cause == protocol.CauseDependency && wereApart && s.plan.After.mayStillHold() {
		o.why = fmt.Sprintf("node %s saw another outcome of a job that it waits for", s.self)
	}
}

// defend voids the failures of a task that runs here. A later rank may be left over from the very attempt that has
// failed, so it leaves a failure of its own first rank's node to that node.
func (s *Steward) defend(k protocol.Key, w Witness, o *objection) {
	switch first := w.FirstRank(k); {
	case s.plan.Manifest.Ranks.Nodes == 0 || first == s.self:
		s.rivals.void(k, s.self, "", o)
	case first != "":
		s.rivals.void(k, s.self, first, o)
	}
}

// defendAtOnce defends the runs on this node that cannot wait for the job's end:
//   - A rank, because the node of another rank may reopen the job first, each time, without voiding anything.
//   - A task that this node has reported before, because the coordinators take its heartbeats for those of the
//     earlier run, and would end the job with that run's failure.
func (s *Steward) defendAtOnce(w Witness, o *objection) {
	hasRanks := s.plan.Manifest.Ranks.Nodes > 0
	for _, k := range w.Live() {
		if (hasRanks || s.claims.served(k, s.self)) && !s.plan.succeeded(k) {
			s.defend(k, w, o)
		}
	}
}

func describeLiveRun(k protocol.Key, by peer.ID) string {
	return fmt.Sprintf("task %s was still running on node %s when another node reported a failure", k, by)
}

// findSuccesses adds the successful results of some failed tasks that this node holds.
func (s *Steward) findSuccesses(failed []protocol.Key, w Witness, o *objection) {
	for _, k := range failed {
		for _, e := range s.plan.Ledger.tasks.get(k).receipts {
			if e.failed() {
				continue
			}
			if inputs, _ := s.plan.InputsDigest(k); e.open.Inputs != inputs || !w.Holds(e.open.Result) {
				continue
			}
			o.why = fmt.Sprintf("task %s had succeeded on node %s when another node reported a failure", k, e.open.Worker)
			o.receipts = append(o.receipts, e.signed)
			break
		}
		if len(o.receipts) == protocol.MaxReceiptBatch { // the announcements bring the others
			return
		}
	}
}

// demoted returns the sorted tasks that match, and have receipts which are recorded as lost.
func (l *Ledger) demoted(match func(protocol.Key) bool) []protocol.Key {
	other := func(k protocol.Key) bool { return len(l.lostReceipts(k)) == 0 || !match(k) }
	return slices.DeleteFunc(sortedKeys(l.facts.losses), other)
}

// stateObjection returns the effects that reopen the job, or nil if the objection is empty.
func (s *Steward) stateObjection(o objection) (out []Effect) {
	if o.why == "" {
		return nil
	}
	if len(o.receipts) > 0 {
		for _, id := range lists.Without(s.role.coordinators, s.self) {
			out = append(out, Send{To: id, Message: &protocol.Done{Job: s.plan.Job, Receipts: o.receipts}})
		}
	}
	f := protocol.Fact{Job: s.plan.Job, Kind: protocol.Reopened, Epoch: s.plan.Ledger.facts.epoch + 1, Text: o.why}
	if len(o.voids) > 0 {
		f.Voids = &protocol.Voids{Receipts: lists.First(protocol.MaxVoided, o.voids)} // the next heartbeats void the others
	}
	return append(out, Record{Fact: f})
}

// Reopened reports that the job has entered a new epoch. The coordinator then collects claims and receipts as
// after a takeover, so that it does not end the job in the same way again.
func (s *Steward) Reopened(now time.Time) {
	s.role.expectSilence(now)
	s.role.collectClaims(now.Add(max(s.plan.traits.Timeouts.Takeover, minReopenWait)))
	s.plan.After.forget()
	if f := s.plan.Ledger.Fact(protocol.Reopened); f != nil {
		s.history.note(now, protocol.Event{Kind: protocol.EventReopened, Peer: f.By, Text: f.Text})
		s.retries.voided(now, f.Voids)
	}
}

// Epoch returns the job's epoch, which is 0 until it is reopened.
func (l *Ledger) Epoch() int { return l.facts.epoch }
