package scheduler

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// maxReceiptsPerTask bounds the receipts that a hostile member can make other nodes store.
const maxReceiptsPerTask = 16

// Ledger is what a node knows about a job: a set of receipts for each task, and a set of facts. It
// only grows, and neither the order of additions nor duplicates affect it. Assignments never enter
// it (rule R6), and results are derived from the set alone (rule R8).
type Ledger struct {
	job            protocol.CID
	tasks          table[record]
	receipts       int // of all tasks
	facts          facts
	refs           map[protocol.CID]resultRefs // by result
	done           map[peer.ID]int             // by worker, the tasks for which its receipt sorts first
	failedCommands int                         // failed commands in the receipts that done counts
	signed         map[peer.ID]int             // by worker, its receipts

	// decided is nil unless the job is verified. One receipt then does not finish a task, so only the
	// plan knows whether a task lacks any.
	decided func(protocol.Key) bool
}

// resultRefs counts the receipts that name a result, and those that carry it inline.
type resultRefs struct{ receipts, inline int32 }

type record struct{ receipts []entry }

type entry struct {
	signed protocol.SignedReceipt
	open   *protocol.Receipt
}

// newLedger returns an empty ledger for a job with the given number of tasks in each stage.
func newLedger(job protocol.CID, tasks []int) *Ledger {
	return &Ledger{job: job, tasks: newTable[record](tasks), facts: newFacts(), refs: map[protocol.CID]resultRefs{}, done: map[peer.ID]int{}, signed: map[peer.ID]int{}}
}

// AddReceipt adds a verified receipt and reports whether it is new. It ignores a receipt for a task
// that the job does not have. If a task has too many receipts, in total or from one worker, the
// lowest are kept, so that the outcome does not depend on the order of arrival.
func (l *Ledger) AddReceipt(signed protocol.SignedReceipt, open *protocol.Receipt) bool {
	k := open.Task
	if !l.covers(open) {
		return false
	}
	rec := l.tasks.at(k)
	at, found := rec.find(&signed)
	if found || at == maxReceiptsPerTask {
		return false
	}
	if at == 0 && len(rec.receipts) > 0 {
		l.undo(rec.receipts[0].open)
	}
	rec.receipts = slices.Insert(rec.receipts, at, entry{signed, open})
	l.count(rec.receipts[at], 1)
	dropped := rec.excess(open.Worker)
	if dropped < 0 && len(rec.receipts) > maxReceiptsPerTask {
		dropped = maxReceiptsPerTask
	}
	if dropped >= 0 {
		l.count(rec.receipts[dropped], -1)
		rec.receipts = slices.Delete(rec.receipts, dropped, dropped+1)
	}
	if at == 0 {
		l.done[open.Worker]++
		l.failedCommands += protocol.CountedFailed(open.Counters)
	}
	return dropped != at
}

func (l *Ledger) undo(r *protocol.Receipt) {
	if l.done[r.Worker]--; l.done[r.Worker] == 0 {
		delete(l.done, r.Worker)
	}
	l.failedCommands -= protocol.CountedFailed(r.Counters)
}

// count updates the totals for a receipt that was added (1) or removed (-1).
func (l *Ledger) count(e entry, by int32) {
	l.receipts += int(by)
	if l.signed[e.open.Worker] += int(by); l.signed[e.open.Worker] == 0 {
		delete(l.signed, e.open.Worker)
	}
	v := l.refs[e.open.Result]
	v.receipts += by
	if e.signed.Block != nil {
		v.inline += by
	}
	if v.receipts == 0 {
		delete(l.refs, e.open.Result)
		return
	}
	l.refs[e.open.Result] = v
}

// excess returns the index of a worker's first receipt beyond its limit, or -1.
func (r *record) excess(worker peer.ID) int {
	n := 0
	for i, e := range r.receipts {
		if e.open.Worker != worker {
			continue
		}
		if n++; n > maxReceiptsPerWorker {
			return i
		}
	}
	return -1
}

// covers reports whether a receipt belongs to a task of this job.
func (l *Ledger) covers(r *protocol.Receipt) bool {
	return r.Job == l.job && l.tasks.contains(r.Task)
}

func (r *record) find(s *protocol.SignedReceipt) (at int, found bool) {
	return slices.BinarySearchFunc(r.receipts, s, func(e entry, s *protocol.SignedReceipt) int {
		return cmp.Or(bytes.Compare(e.signed.Body, s.Body), cmp.Compare(e.signed.Index, s.Index))
	})
}

// AddFact adds a verified fact and reports whether it is new.
func (l *Ledger) AddFact(signed protocol.Signed, open *protocol.Fact) bool {
	return open.Job == l.job && (open.Run == nil || l.tasks.contains(open.Run.Task)) && l.facts.add(signed, open)
}

// Fact returns a fact of the given kind, or nil. It prefers the lowest root, then the earliest
// time.
func (l *Ledger) Fact(kind protocol.FactKind) *protocol.Fact {
	if list := l.facts.job[kind]; len(list) > 0 {
		return list[0].open
	}
	return nil
}

// Stated returns the signed job-level facts of a kind, in a fixed order.
func (l *Ledger) Stated(kind protocol.FactKind) []protocol.Signed {
	var out []protocol.Signed
	for _, s := range l.facts.job[kind] {
		out = append(out, s.signed)
	}
	return out
}

// Failures returns the failed runs of task k, in a fixed order.
func (l *Ledger) Failures(k protocol.Key) []*protocol.Fact {
	var out []*protocol.Fact
	for _, s := range l.facts.runs[k] {
		out = append(out, s.open)
	}
	return out
}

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
	for _, s := range l.facts.all() {
		a.Facts = append(a.Facts, s.id)
	}
	return a
}

// wants reports whether task k lacks receipts.
func (l *Ledger) wants(k protocol.Key) bool {
	if l.decided != nil {
		return !l.decided(k)
	}
	return len(l.tasks.get(k).receipts) == 0
}

// announced reports whether the announcer has a receipt for task k.
func announced(a *protocol.Announce, k protocol.Key) bool {
	return k.Stage < len(a.Have) && k.Index/8 < len(a.Have[k.Stage]) && a.Have[k.Stage][k.Index/8]&(1<<(k.Index%8)) != 0
}

// maxCatchUp bounds the receipts sent in reply to one announcement. The next one fetches more.
const maxCatchUp = 64 * protocol.MaxReceiptBatch

// LackedBy returns the receipts and facts that the announcer wants and lacks. The messages have no
// number, and are not acknowledged.
func (l *Ledger) LackedBy(a *protocol.Announce) []*protocol.Done {
	var receipts []protocol.SignedReceipt
	l.tasks.each(func(k protocol.Key, r *record) {
		if !a.Want || len(r.receipts) == 0 || len(receipts) >= maxCatchUp {
			return
		}
		if r.disputed() || l.decided != nil && !announced(a, k) { // the announcer needs all votes to decide
			for _, e := range r.receipts {
				receipts = append(receipts, e.signed)
			}
		} else if !announced(a, k) {
			receipts = append(receipts, r.receipts[0].signed)
		}
	})
	has := make(map[protocol.Digest]bool, len(a.Facts))
	for _, id := range a.Facts {
		has[id] = true
	}
	var facts []protocol.Signed
	for _, s := range l.facts.all() {
		if !has[s.id] {
			facts = append(facts, s.signed)
		}
	}
	return Batches(l.job, receipts, facts)
}

// Lacks reports whether the announcer holds something that this ledger does not.
func (l *Ledger) Lacks(a *protocol.Announce) bool {
	for s, bits := range first(len(l.tasks.tasks), a.Have) {
		for i := range min(l.tasks.tasks[s], 8*len(bits)) {
			if bits[i/8]&(1<<(i%8)) != 0 && l.wants(protocol.Key{Stage: s, Index: i}) {
				return true
			}
		}
	}
	has := map[protocol.Digest]bool{}
	for _, s := range l.facts.all() {
		has[s.id] = true
	}
	return slices.ContainsFunc(a.Facts, func(id protocol.Digest) bool { return !has[id] })
}

// Batches splits receipts and facts into messages of bounded size.
func Batches(job protocol.CID, receipts []protocol.SignedReceipt, facts []protocol.Signed) []*protocol.Done {
	var out []*protocol.Done
	for len(receipts) > 0 || len(facts) > 0 {
		d := &protocol.Done{Job: job, Receipts: first(protocol.MaxReceiptBatch, receipts), Facts: first(protocol.MaxReceiptBatch, facts)}
		receipts, facts = receipts[len(d.Receipts):], facts[len(d.Facts):]
		out = append(out, d)
	}
	return out
}

// workers counts, for each node, the tasks for which its receipt sorts first. In a verified job it
// counts all receipts, because some nodes would otherwise never appear.
func (l *Ledger) workers() map[peer.ID]int {
	if l.decided != nil {
		return maps.Clone(l.signed)
	}
	return maps.Clone(l.done)
}

// executions counts the finished runs, including failed ones.
func (l *Ledger) executions() int { return l.receipts + l.facts.failed }

// Vouched returns those results for which the ledger has a receipt. The map's value is true if a
// receipt carries the result inline.
func (l *Ledger) Vouched(results []protocol.CID) map[protocol.CID]bool {
	out := make(map[protocol.CID]bool, len(results))
	for _, c := range results {
		if v, ok := l.refs[c]; ok {
			out[c] = v.inline > 0
		}
	}
	return out
}
