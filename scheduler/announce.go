package scheduler

import (
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// This file compares the ledgers of two nodes, so that each can send what the other lacks.

// Announce returns a summary of the ledger for another node to compare with its own. With want, it
// requests the receipts that are missing here. With reply, it requests the other node's summary.
func (l *Ledger) Announce(want, reply bool) *protocol.Announce {
	a := &protocol.Announce{Job: l.job, Have: make([][]byte, len(l.tasks.tasks)), Want: want, Reply: reply}
	for s, tasks := range l.tasks.tasks {
		a.Have[s] = make([]byte, (tasks+7)/8)
	}
	l.tasks.each(func(k protocol.Key, r *record) {
		if len(r.receipts) > 0 && !(want && l.wants(k)) {
			a.Have[k.Stage][k.Index/8] |= 1 << (k.Index % 8)
		}
	})
	if l.merges && len(l.signed) <= protocol.MaxSources {
		a.Signed = maps.Clone(l.signed)
	}
	for _, s := range l.facts.all() {
		if s.open.Kind.Extension() {
			a.Extensions = append(a.Extensions, s.id)
		} else {
			a.Facts = append(a.Facts, s.id)
		}
	}
	return a
}

// wants reports whether task k lacks receipts.
func (l *Ledger) wants(k protocol.Key) bool {
	if l.decided != nil {
		return !l.decided(k)
	}
	return len(l.tasks.get(k).receipts) == 0 && !l.pruned(k)
}

// announced reports whether the announcer has a receipt for task k.
func announced(a *protocol.Announce, k protocol.Key) bool {
	return k.Stage < len(a.Have) && hasBit(a.Have[k.Stage], k.Index)
}

// hasBit reports whether a bitmap of a stage's tasks lists task i.
func hasBit(bits []byte, i int) bool { return i/8 < len(bits) && bits[i/8]&(1<<(i%8)) != 0 }

// maxCatchUp bounds the receipts sent in reply to one announcement. The next one fetches more.
const maxCatchUp = 64 * protocol.MaxReceiptBatch

// LackedBy returns the receipts and facts that the announcer wants and lacks. The messages have no
// number, and are not acknowledged.
func (l *Ledger) LackedBy(a *protocol.Announce) []*protocol.Done {
	var lacked, varying []protocol.Key
	unseen := l.unseenWorkers(a)
	isUnseen := func(e entry) bool { return unseen[e.open.Worker] }
	l.tasks.each(func(k protocol.Key, r *record) {
		switch {
		case !a.Want || len(r.receipts) == 0:
		case !announced(a, k):
			lacked = append(lacked, k)
		case r.varies(), slices.ContainsFunc(r.receipts, isUnseen): // the announcer's receipt may not count
			varying = append(varying, k)
		}
	})
	var receipts []protocol.SignedReceipt
	var facts []protocol.Signed
	for i, keys := range [][]protocol.Key{lacked, varying} {
		at, _ := slices.BinarySearchFunc(keys, l.resume[i], protocol.Key.Compare)
		for _, k := range slices.Concat(keys[at:], keys[:at]) {
			if len(receipts) >= maxCatchUp {
				l.resume[i] = k
				break
			}
			entries := l.tasks.at(k).receipts
			needsAll := l.decided != nil || l.merges || l.tasks.at(k).varies()
			if !needsAll {
				entries = entries[:1]
			} else if loss, known := l.facts.losses[k]; known {
				facts = append(facts, loss.signed)
			}
			for _, e := range entries {
				receipts = append(receipts, e.signed)
			}
		}
	}
	has := make(map[protocol.Digest]bool, len(a.Facts))
	for _, id := range slices.Concat(a.Facts, a.Extensions) {
		has[id] = true
	}
	for _, s := range l.facts.all() {
		if !has[s.id] {
			facts = append(facts, s.signed)
		}
	}
	return Batches(l.job, receipts, facts)
}

// unseenWorkers returns the workers of whom this ledger has more receipts than the announcer, among the tasks
// that it lists. Both sides of a partition have then run some task.
func (l *Ledger) unseenWorkers(a *protocol.Announce) map[peer.ID]bool {
	if !a.Want || len(a.Signed) == 0 {
		return nil
	}
	counts := map[peer.ID]int{}
	l.tasks.each(func(k protocol.Key, r *record) {
		if !announced(a, k) {
			return
		}
		for _, e := range r.receipts {
			counts[e.open.Worker]++
		}
	})
	unseen := map[peer.ID]bool{}
	for id, n := range counts {
		unseen[id] = n > a.Signed[id]
	}
	return unseen
}

// Lacks reports whether the announcer holds something that this ledger does not.
func (l *Ledger) Lacks(a *protocol.Announce) bool {
	for s, bits := range lists.First(len(l.tasks.tasks), a.Have) {
		for i := range min(l.tasks.tasks[s], 8*len(bits)) {
			if hasBit(bits, i) && l.wants(protocol.Key{Stage: s, Index: i}) {
				return true
			}
		}
	}
	for id, n := range a.Signed {
		if n > l.signed[id] {
			return true
		}
	}
	has := map[protocol.Digest]bool{}
	for _, s := range l.facts.all() {
		has[s.id] = true
	}
	return slices.ContainsFunc(slices.Concat(a.Facts, a.Extensions), func(id protocol.Digest) bool { return !has[id] })
}

// Batches splits receipts and facts into messages of bounded size.
func Batches(job protocol.CID, receipts []protocol.SignedReceipt, facts []protocol.Signed) []*protocol.Done {
	var out []*protocol.Done
	for len(receipts) > 0 || len(facts) > 0 {
		d := &protocol.Done{Job: job, Receipts: lists.First(protocol.MaxReceiptBatch, receipts), Facts: lists.First(protocol.MaxReceiptBatch, facts)}
		receipts, facts = receipts[len(d.Receipts):], facts[len(d.Facts):]
		out = append(out, d)
	}
	return out
}
