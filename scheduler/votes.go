package scheduler

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Two different results for one task of a strict job prove that a node is broken. Both are kept,
// the task runs on more nodes, and the result of a majority of those nodes counts. An outvoted node
// is distrusted: none of its results for this job count any more.
//
// All of this is derived from the set of receipts, so nodes with the same receipts decide alike.

// maxReceiptsPerWorker bounds one worker's receipts for one task. A broken worker could produce any
// number.
const maxReceiptsPerWorker = 2

// ballot records which workers produced which results for a task from the same inputs.
type ballot struct {
	voters map[peer.ID][]protocol.CID
	sizes  map[protocol.CID]int64
}

// ballots returns a task's ballots by the digest of their inputs.
func (r *record) ballots() map[protocol.Digest]*ballot {
	out := map[protocol.Digest]*ballot{}
	for _, e := range r.receipts {
		b := out[e.open.Inputs]
		if b == nil {
			b = &ballot{voters: map[peer.ID][]protocol.CID{}, sizes: map[protocol.CID]int64{}}
			out[e.open.Inputs] = b
		}
		if !slices.Contains(b.voters[e.open.Worker], e.open.Result) {
			b.voters[e.open.Worker] = append(b.voters[e.open.Worker], e.open.Result)
		}
		b.sizes[e.open.Result] = e.open.Size
	}
	return out
}

// winner returns the result of a majority of the voters, or the zero CID without one. A worker
// that produced two results has voted for neither.
func (b *ballot) winner() protocol.CID {
	votes := map[protocol.CID]int{}
	for _, results := range b.voters {
		if len(results) == 1 {
			votes[results[0]]++
		}
	}
	for result, n := range votes {
		if 2*n > len(b.voters) {
			return result
		}
	}
	return ""
}

// losers returns the workers that produced a result other than the winner.
func (b *ballot) losers() []peer.ID {
	winner := b.winner()
	if winner == "" {
		return nil
	}
	var out []peer.ID
	for id, results := range b.voters {
		if len(results) > 1 || results[0] != winner {
			out = append(out, id)
		}
	}
	return out
}

// disputed reports whether a task has different results.
func (r *record) disputed() bool {
	for i := range r.receipts {
		if a, b := r.receipts[0].open, r.receipts[i].open; a.Result != b.Result {
			return true
		}
	}
	return false
}

// lowest returns the lowest result among the receipts that count, and whether there are others.
func (p *Plan) lowest(k protocol.Key, counts func(*protocol.Receipt) bool) (result protocol.CID, size int64, others bool) {
	for _, e := range p.Ledger.tasks.get(k).receipts {
		if !counts(e.open) || !p.trusts(e.open) {
			continue
		}
		others = others || result != "" && e.open.Result != result
		if result == "" || e.open.Result < result {
			result, size = e.open.Result, e.open.Size
		}
	}
	return result, size, others
}

// elect returns the result that counts for a task of a strict job: the one on which all trusted
// workers, or a majority of them, agree.
func (p *Plan) elect(k protocol.Key, counts func(*protocol.Receipt) bool) (protocol.CID, int64) {
	result, size, others := p.lowest(k, counts)
	if !others {
		return result, size
	}
	b := ballot{voters: map[peer.ID][]protocol.CID{}, sizes: map[protocol.CID]int64{}}
	for _, e := range p.Ledger.tasks.get(k).receipts {
		if r := e.open; counts(r) && p.trusts(r) {
			if !slices.Contains(b.voters[r.Worker], r.Result) {
				b.voters[r.Worker] = append(b.voters[r.Worker], r.Result)
			}
			b.sizes[r.Result] = r.Size
		}
	}
	if winner := b.winner(); winner != "" {
		return winner, b.sizes[winner]
	}
	p.contested[k] = true
	return "", 0
}

// updateDistrust recomputes the outvoted nodes after a receipt for task k was added. If they have
// changed, it derives the results of all tasks again.
func (p *Plan) updateDistrust(k protocol.Key) {
	if p.Manifest.Mode != protocol.Strict {
		return
	}
	r := p.Ledger.tasks.get(k)
	if !r.disputed() && !p.disputed[k] {
		return
	}
	p.disputed[k] = true
	before := p.distrusted
	p.distrusted = map[peer.ID]bool{}
	for _, d := range sortedKeys(p.disputed) {
		rec := p.Ledger.tasks.get(d)
		for _, b := range rec.ballots() {
			for _, id := range b.losers() {
				p.distrusted[id] = true
			}
		}
	}
	if !maps.Equal(p.distrusted, before) {
		p.Ledger.tasks.each(func(k protocol.Key, _ *record) { p.derive(k) })
	}
}

// Distrusted returns the outvoted nodes, sorted.
func (p *Plan) Distrusted() []peer.ID {
	out := make([]peer.ID, 0, len(p.distrusted))
	for id := range p.distrusted {
		out = append(out, id)
	}
	slices.SortFunc(out, func(a, b peer.ID) int { return cmp.Compare(a, b) })
	return out
}

// trusts reports whether a receipt may count.
func (p *Plan) trusts(r *protocol.Receipt) bool { return !p.distrusted[r.Worker] }

// voted reports whether a node has produced a result for task k.
func (p *Plan) voted(k protocol.Key, id peer.ID) bool {
	return slices.ContainsFunc(p.Ledger.tasks.get(k).receipts, func(e entry) bool { return e.open.Worker == id })
}

// undecidable returns the job's failure message if no node is left to decide a contested task, or
// "".
func (s *Steward) undecidable() string {
	for _, k := range sortedKeys(s.plan.contested) {
		voters := append(s.capable(k.Stage), pausedFor(s.nodes, NeedsOf(s.plan.Manifest, k.Stage))...)
		if slices.ContainsFunc(voters, func(n Node) bool { return !s.plan.voted(k, n.ID) }) {
			continue
		}
		text := fmt.Sprintf("task %s of stage %q is not deterministic although the job declares it to be, or a node is broken, and no other node is available to decide:", k, s.plan.Manifest.Stages[k.Stage].Name)
		for _, e := range s.plan.Ledger.tasks.get(k).receipts {
			text += fmt.Sprintf(" node %s gave %s;", e.open.Worker, e.open.Result)
		}
		return text[:min(len(text), protocol.MaxText)-1]
	}
	return ""
}
