package scheduler

import (
	"iter"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// mutation breaks one rule of the protocol on all nodes of a simulation. A simulator that does not
// detect it does not test that rule.
type mutation string

const (
	countTwice    mutation = "a repeated receipt counts twice (R8)"
	arrivalOrder  mutation = "the first result to arrive counts (R8)"
	claimsAreKept mutation = "assignments enter the ledger (R6)"
	claimsForever mutation = "claims do not expire"
	finalAtOnce   mutation = "the job is final before the copies are made (R5)"
	noDigests     mutation = "digests are not sent"
	ignoreLoss    mutation = "lost results are not run again"
	neverResend   mutation = "unacknowledged messages are not resent"
	bareCopies    mutation = "copies travel without their receipts (R2)"
	anyoneBegins  mutation = "an at-most-once task starts on any node"
	forgetBegun   mutation = "a worker forgets which at-most-once tasks it started"
	leaveWithAll  mutation = "a draining node keeps its results"
	hideFull      mutation = "a full node does not report it (R17)"
	neverRecall   mutation = "a span that overruns is not recalled (R10)"
)

// mutateAdd corrupts the plan after a receipt was added. The argument before is the result that
// counted until then.
func (n *simNode) mutateAdd(r *protocol.Receipt, before protocol.CID) {
	t := n.plan.at(r.Task)
	switch {
	case n.s.mutation == countTwice && before != "" && before == t.result:
		n.plan.done[r.Task.Stage]++
	case n.s.mutation == arrivalOrder && before != "":
		t.result = before
	}
}

func (n *simNode) mutateAward(a *protocol.Award) {
	if n.s.mutation != claimsAreKept || n.plan == nil {
		return
	}
	for _, t := range a.Tasks {
		r := protocol.Receipt{Job: a.Job, Task: t.Task, Worker: n.id, Result: n.s.job}
		n.add([]protocol.SignedReceipt{{Body: protocol.Encode(r)}}, nil)
	}
}

func (n *simNode) mutateTick() {
	switch n.s.mutation {
	case forgetBegun:
		n.worker.Forget(n.s.job)
	case anyoneBegins:
		st := n.coordinator
		for _, k := range sortedKeys(st.once.cache) {
			x := st.cluster.live[n.s.rng.IntN(len(st.cluster.live))]
			st.once.cache[k] = protocol.Chosen{ID: x.ID, Boot: x.Boot, Slots: 1}
		}
	case claimsForever:
		for k, c := range n.coordinator.claims.primary.of {
			c.until = n.now().Add(time.Hour)
			n.coordinator.claims.primary.set(k, c)
		}
	}
}

// mutateSend reports whether to drop a message.
func (n *simNode) mutateSend(m protocol.Message) bool {
	switch m := m.(type) {
	case *protocol.Announce:
		if n.s.mutation == secondRunsHide {
			m.Signed = nil
		}
		return n.s.mutation == noDigests
	case *protocol.Release:
		return m.Superseded && n.s.mutation == rivalsGoOn
	case *protocol.Ping:
		n.mutateClaims(m.Claims)
	}
	return false
}

// shownBy holds seeds that expose mutations which few seeds do. They are tried first.
var shownBy = map[mutation]uint64{
	noDigests: 6, ignoreLoss: 14, neverResend: 88, arrivalOrder: 81, leaveWithAll: 169, hideFull: 55, neverRecall: 27, oneLook: 262, onItsWord: 68,
	seatsForever: 2, startAtOnce: 8,
	endsWithoutVerdicts: 64, holdersKeepQuiet: 64, secondRunsHide: 632, neverReopen: 5, workersKeepQuiet: 310, failuresStay: 594,
	portablesRankAlike: 29, copiesRankAlike: 72, rivalsGoOn: 38, latestRunWins: 123, sleepKeepsRank: 315, allStationary: 11,
}

// seedsFor returns the seeds to try for a mutation.
func seedsFor(m mutation, most uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		if first, known := shownBy[m]; known && !yield(first) {
			return
		}
		for seed := uint64(1); seed <= most && yield(seed); seed++ {
		}
	}
}
