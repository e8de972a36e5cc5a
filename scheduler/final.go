package scheduler

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Of several Final facts, the chosen one counts, or else the first in the order byMerit. In a provenance job, the results of the
// tasks must then lead to its root too, because repair and the users of single tasks rely on them.
// The lowest CIDs do not: after a partition they are a mixture of both sides.
//
// A node whose plan has reached the final root knows the right results. When other receipts displace
// them, it demotes those with Lost facts. A node whose plan has not reached that root exchanges
// receipts with its peers until it has those facts.

// seal remembers the results that led to the final root.
type seal struct {
	root      protocol.CID                  // the final root, if the plan has reached it
	displaced map[protocol.Key]protocol.CID // what counted then, for the tasks that have changed since
}

// changed notes that another result is about to count for task k.
func (s *seal) changed(k protocol.Key, was protocol.CID) {
	if _, noted := s.displaced[k]; noted || !s.root.Defined() {
		return
	}
	if s.displaced == nil {
		s.displaced = map[protocol.Key]protocol.CID{}
	}
	s.displaced[k] = was
}

// updateSeal follows a change of the ledger.
func (p *Plan) updateSeal() {
	switch f := p.Ledger.Fact(protocol.Final); {
	case f == nil || p.Manifest.Mode == protocol.Strict:
		p.seal = seal{}
	case f.Root == p.lastResult():
		p.seal = seal{root: f.Root}
	case f.Root != p.seal.root:
		p.seal = seal{}
	}
}

// Uphold returns the facts that restore the results which led to the final root, after late records
// have displaced them. The caller adds them to the ledger and calls it again, until it returns none.
// The facts need not be sent, because they travel with the receipts that they demote.
func (p *Plan) Uphold() []protocol.Fact {
	var out []protocol.Fact
	for _, k := range sortedKeys(p.seal.displaced) {
		want := p.seal.displaced[k]
		if counts, _ := p.Result(k); counts == want || !counts.Defined() {
			continue
		}
		inputs, _ := p.InputsDigest(k)
		loss, possible := &protocol.Loss{Task: k, Round: p.Ledger.lossRound(k) + 1}, false
		for _, e := range p.Ledger.tasks.get(k).receipts {
			if e.open.Result != want {
				loss.Receipts = append(loss.Receipts, e.id())
			} else if e.open.Inputs == inputs {
				possible = true
			}
		}
		if possible { // otherwise an earlier task must be restored first
			out = append(out, p.lossFact(loss))
		}
	}
	return out
}

// rivalRoots reports whether the job was declared final with different roots.
func (p *Plan) rivalRoots() bool {
	finals := p.Ledger.facts.job[protocol.Final]
	return slices.ContainsFunc(finals, func(s statement) bool { return s.open.Root != finals[0].open.Root })
}

// Ending is one node's view of an ended job, for anti-entropy.
type Ending struct {
	plan        *Plan
	coordinates bool // the node is one of the job's coordinators
}

// Ending returns this node's current view of the job's end.
func (s *Steward) Ending() Ending {
	return Ending{s.plan, slices.Contains(s.role.coordinators, s.self)}
}

// Diverged reports whether this node's results do not lead to the final root, although they should:
// it is a coordinator, or it may have finished the job with another root. A coordinator of a failed job
// that merges has diverged if it lacks some of the job's successes.
func (e Ending) Diverged() bool {
	f := e.plan.Ledger.Fact(protocol.Final)
	if failed := e.plan.Ledger.Fact(protocol.Failed); f == nil && failed != nil {
		return e.coordinates && e.plan.lacksSuccesses(failed)
	}
	if f == nil || e.plan.Manifest.Mode == protocol.Strict {
		return false
	}
	shouldReachRoot := e.coordinates || e.plan.rivalRoots()
	return shouldReachRoot && f.Root != e.plan.lastResult()
}

// Version returns a digest of how the job has ended. Nodes with the same version have nothing to tell
// each other about that. The version of a diverged node changes with each receipt that it gains.
func (e Ending) Version() protocol.Digest {
	var b []byte
	for _, kind := range protocol.JobFacts() {
		switch kind {
		case protocol.Started, protocol.Committed, protocol.Cleared, protocol.Sampled, protocol.Interrupted, protocol.Pruned:
			continue // they do not affect how it has ended, and workers often lack them
		case protocol.Reopened, protocol.Assigned:
			continue // an end that is in effect has the latest epoch itself
		}
		sameInAllReleases := slices.SortedFunc(slices.Values(e.plan.Ledger.facts.job[kind]), byRootAndTime)
		for _, f := range sameInAllReleases {
			b = append(b, f.id[:]...)
		}
	}
	if e.Diverged() {
		b = binary.AppendUvarint(b, uint64(e.plan.Ledger.receipts))
	}
	return sha256.Sum256(b)
}

// Announce returns the messages that start an exchange of records with a peer; see [Ledger.Announce].
// A diverged node asks for all receipts, because any of its own may be the wrong one. It first sends
// the rival receipts that it knows, so that the peer can demote them.
func (e Ending) Announce(to peer.ID, want, reply bool) []Effect {
	var out []Effect
	a := e.plan.Ledger.Announce(want, reply)
	if e.Diverged() {
		a.Want = true
		for _, d := range e.plan.Ledger.LackedBy(a) {
			out = append(out, Send{To: to, Message: d})
		}
		a.Have = nil
	}
	return append(out, Send{To: to, Message: a})
}
