package scheduler

import (
	"fmt"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

// Two different results for one task of a strict job prove that a node is broken. Both are kept,
// the task runs on more nodes, and the result of a majority of those nodes counts. An outvoted node
// is distrusted: none of its results for this job count any more.
//
// All of this is derived from the set of receipts, so nodes with the same receipts decide alike.

// maxReceiptsPerWorker bounds one worker's receipts for one task. A broken worker could produce any
// number.
const maxReceiptsPerWorker = 2

// vote is what a receipt claims about a task's output.
type vote struct {
	result protocol.CID
	size   int64
}

func voteOf(r *protocol.Receipt) vote { return vote{r.Result, r.Size} }

// ballot records which workers produced which results for a task from the same inputs.
type ballot map[peer.ID][]vote

func (b ballot) cast(r *protocol.Receipt) { b[r.Worker] = lists.AppendNew(b[r.Worker], voteOf(r)) }

// ballots returns a task's ballots by the digest of their inputs.
func (r *record) ballots() map[protocol.Digest]ballot {
	out := map[protocol.Digest]ballot{}
	for _, e := range r.receipts {
		if out[e.open.Inputs] == nil {
			out[e.open.Inputs] = ballot{}
		}
		out[e.open.Inputs].cast(e.open)
	}
	return out
}

// winner returns the vote of a majority of the voters that is also a quorum, or the zero vote. A
// worker has one vote however often it ran the task, and none if it produced two results.
func (b ballot) winner(quorum int) vote {
	tally := map[vote]int{}
	for _, votes := range b {
		if len(votes) == 1 {
			tally[votes[0]]++
		}
	}
	for v, n := range tally {
		if 2*n > len(b) && n >= quorum {
			return v
		}
	}
	return vote{}
}

// losers returns the workers that produced a result other than the winner.
func (b ballot) losers(quorum int) []peer.ID {
	winner := b.winner(quorum)
	if winner.result == "" {
		return nil
	}
	var out []peer.ID
	for id, votes := range b {
		if len(votes) > 1 || votes[0] != winner {
			out = append(out, id)
		}
	}
	return out
}

// disputed reports whether a task has different results.
func (r *record) disputed() bool {
	return slices.ContainsFunc(r.receipts, func(e entry) bool { return voteOf(e.open) != voteOf(r.receipts[0].open) })
}

// voteCounter counts the votes in a ledger's receipts. Only strict jobs have disputes, and only verified ones
// have quorums above one.
//
// Invariants:
//   - distrusted is derived from the receipts of the disputed tasks. When it changes, the plan derives
//     all results again.
//   - contested is a subset of the tasks in voters, and none of those has a result.
type voteCounter struct {
	manifest *protocol.Manifest
	ledger   *Ledger

	quorums    quorums
	disputed   map[protocol.Key]bool // tasks with conflicting results
	contested  map[protocol.Key]bool // disputed tasks without a majority
	distrusted map[peer.ID]bool      // outvoted nodes
	// voters holds, for each task that has receipts for its current inputs but no result, the trusted
	// nodes that signed them, sorted.
	voters map[protocol.Key][]peer.ID
}

func newVoteCounter(m *protocol.Manifest, ledger *Ledger) voteCounter {
	return voteCounter{
		manifest: m, ledger: ledger, quorums: quorums{policy: &m.Policy, tasks: tasksOf(m)},
		disputed: map[protocol.Key]bool{}, contested: map[protocol.Key]bool{},
		distrusted: map[peer.ID]bool{}, voters: map[protocol.Key][]peer.ID{},
	}
}

// reopen forgets the count for task k, before its result is derived again.
func (v *voteCounter) reopen(k protocol.Key) {
	delete(v.contested, k)
	delete(v.voters, k)
}

// lowest returns the lowest result among the receipts that count, and whether there are others.
func (v *voteCounter) lowest(k protocol.Key, counts func(*protocol.Receipt) bool) (result protocol.CID, size int64, others bool) {
	for _, e := range v.ledger.tasks.get(k).receipts {
		if !counts(e.open) || !v.trusts(e.open) {
			continue
		}
		others = others || result != "" && voteOf(e.open) != vote{result, size}
		if result == "" || e.open.Result < result {
			result, size = e.open.Result, e.open.Size
		}
	}
	return result, size, others
}

// elect returns the result that counts for a task of a strict job: the one on which all trusted
// workers, or a majority of them, agree. They must also reach the task's quorum.
func (v *voteCounter) elect(k protocol.Key, counts func(*protocol.Receipt) bool) (protocol.CID, int64) {
	result, size, others := v.lowest(k, counts)
	quorum := v.quorums.of(k)
	if result == "" || !others && quorum == 1 {
		return result, size
	}
	b := ballot{}
	for _, e := range v.ledger.tasks.get(k).receipts {
		if counts(e.open) && v.trusts(e.open) {
			b.cast(e.open)
		}
	}
	if winner := b.winner(quorum); winner.result != "" {
		return winner.result, winner.size
	}
	v.voters[k] = slices.Sorted(maps.Keys(b))
	if others {
		v.contested[k] = true
	}
	return "", 0
}

// updateDistrust recomputes the outvoted nodes after a receipt for task k was added, and reports
// whether they have changed.
func (v *voteCounter) updateDistrust(k protocol.Key) bool {
	if v.manifest.Mode != protocol.Strict {
		return false
	}
	r := v.ledger.tasks.get(k)
	if !r.disputed() && !v.disputed[k] {
		return false
	}
	v.disputed[k] = true
	before := v.distrusted
	v.distrusted = map[peer.ID]bool{}
	for _, d := range sortedKeys(v.disputed) {
		rec := v.ledger.tasks.get(d)
		for _, b := range rec.ballots() {
			for _, id := range b.losers(v.manifest.Policy.Quorum()) {
				v.distrusted[id] = true
			}
		}
	}
	return !maps.Equal(v.distrusted, before)
}

// Distrusted returns the outvoted nodes, sorted.
func (p *Plan) Distrusted() []peer.ID {
	out := slices.AppendSeq([]peer.ID{}, maps.Keys(p.votes.distrusted))
	slices.Sort(out)
	return out
}

// trusts reports whether a receipt may count.
func (v *voteCounter) trusts(r *protocol.Receipt) bool { return !v.distrusted[r.Worker] }

// vouchesFor reports whether a receipt has the given result and comes from a trusted worker.
func (v *voteCounter) vouchesFor(r *protocol.Receipt, result protocol.CID) bool {
	return r.Result == result && v.trusts(r)
}

// voted reports whether a node has produced a result for task k.
func (v *voteCounter) voted(k protocol.Key, id peer.ID) bool {
	return slices.ContainsFunc(v.ledger.tasks.get(k).receipts, func(e entry) bool { return e.open.Worker == id })
}

// undecidable returns the job's failure message if its votes cannot be decided, or "".
func (j *judge) undecidable() string {
	p, policy := j.plan, &j.plan.Manifest.Policy
	for _, k := range sortedKeys(p.votes.contested) {
		capable := append(j.cluster.capable(k.Stage), member.PausedFor(j.cluster.live, NeedsOf(p.Manifest, k.Stage))...)
		switch voters := len(p.votes.voters[k]); {
		case policy.Verifies() && voters > 2*policy.Quorum(): // otherwise the task would run on every node
			return p.votes.describeDispute(k, fmt.Sprintf("%d nodes ran it without a majority", voters))
		case len(p.votes.eligible(k, capable)) == 0 && !(policy.Verifies() && p.votes.hasAbsentVoter(k, j.cluster.live, j.cluster.gone)):
			return p.votes.describeDispute(k, "no other node is available to decide")
		}
	}
	if !policy.Verifies() || len(p.votes.distrusted) < 2 || p.votes.trustedInDisputes() >= policy.Quorum() {
		return ""
	}
	// The nodes that won votes have lost others. A program with few possible results does that.
	if k := sortedKeys(p.votes.disputed)[0]; len(j.cluster.capable(k.Stage)) < policy.Quorum() {
		return p.votes.describeDispute(k, fmt.Sprintf("%d nodes have outvoted each other", len(p.votes.distrusted)))
	}
	return ""
}

// hasAbsentVoter reports whether a node that is offline or paused could still vote on task k. It
// considers the nodes that have left the view, and those that have worked on the job.
func (v *voteCounter) hasAbsentVoter(k protocol.Key, live, gone []Node) bool {
	absent, needs := map[peer.ID]bool{}, NeedsOf(v.manifest, k.Stage)
	for id := range v.ledger.signed {
		absent[id] = true
	}
	for _, n := range slices.Concat(gone, live) { // no live node is eligible now
		n.Draining = false
		absent[n.ID] = n.Can(needs) == "" && !n.Guest
	}
	for id, could := range absent {
		if could && !v.distrusted[id] && !slices.Contains(v.voters[k], id) {
			return true
		}
	}
	return false
}

// trustedInDisputes counts the nodes that ran a disputed task and have not been outvoted.
func (v *voteCounter) trustedInDisputes() int {
	trusted := map[peer.ID]bool{}
	for k := range v.disputed {
		for _, e := range v.ledger.tasks.get(k).receipts {
			if v.trusts(e.open) {
				trusted[e.open.Worker] = true
			}
		}
	}
	return len(trusted)
}

func (v *voteCounter) describeDispute(k protocol.Key, why string) string {
	text := fmt.Sprintf("%s is not deterministic although the job declares it to be, or a node is broken, and %s:",
		member.TaskSubject(v.manifest, k), why)
	for _, e := range v.ledger.tasks.get(k).receipts {
		text += fmt.Sprintf(" node %s gave %s;", e.open.Worker, e.open.Result)
	}
	return text[:min(len(text), protocol.MaxText)-1]
}
