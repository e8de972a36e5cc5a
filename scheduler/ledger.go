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
// only grows, and within its bounds neither the order of additions nor duplicates affect it.
// Assignments never enter it (rule R6), and results are derived from the set alone (rule R8).
type Ledger struct {
	job      protocol.CID
	tasks    table[record]
	receipts int // of all tasks
	facts    facts
	refs     map[protocol.CID]resultRefs // by result
	done     map[peer.ID]int             // by worker, the tasks for which its receipt sorts first
	signed   map[peer.ID]int             // by worker, its receipts
	// resume holds where LackedBy's lists of lacked and of varying tasks were last cut off. An announcer
	// may keep asking for tasks that it was sent, which must not starve the others.
	resume     [2]protocol.Key
	overflowed bool
	merges     bool // see protocol.Manifest.Merges

	// decided is nil unless the job is verified. One receipt then does not finish a task, so only the
	// plan knows whether a task lacks any.
	decided func(protocol.Key) bool
	// preference is nil in a strict job. In other jobs, each new result of a task makes the receipts
	// of its readers useless, and those must not crowd out their replacements.
	preference func(protocol.Key) func(a, b entry) int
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
	return &Ledger{
		job: job, tasks: newTable[record](tasks), facts: newFacts(), refs: map[protocol.CID]resultRefs{}, done: map[peer.ID]int{}, signed: map[peer.ID]int{},
	}
}

// AddReceipt adds a verified receipt and reports whether it is new and was kept. It ignores a
// receipt for a task that the job does not have.
func (l *Ledger) AddReceipt(signed protocol.SignedReceipt, open *protocol.Receipt) bool {
	if !l.covers(open) {
		return false
	}
	rec := l.tasks.at(open.Task)
	at, found := rec.find(&signed)
	if found {
		return false
	}
	if len(rec.receipts) > 0 {
		addCount(l.done, rec.receipts[0].open.Worker, -1)
	}
	rec.receipts = slices.Insert(rec.receipts, at, entry{signed, open})
	l.count(rec.receipts[at], 1)
	dropped := l.excess(rec, open)
	if dropped >= 0 {
		l.overflowed = true
		l.count(rec.receipts[dropped], -1)
		rec.receipts = slices.Delete(rec.receipts, dropped, dropped+1)
	}
	l.done[rec.receipts[0].open.Worker]++
	return dropped != at
}

// isEmpty reports whether the ledger has neither a receipt nor a fact about the job as a whole.
func (l *Ledger) isEmpty() bool { return l.receipts == 0 && len(l.facts.job) == 0 }

// addCount changes a worker's count, and keeps no entry for zero.
func addCount(counts map[peer.ID]int, worker peer.ID, by int) {
	if counts[worker] += by; counts[worker] == 0 {
		delete(counts, worker)
	}
}

// count updates the totals for a receipt that was added (1) or removed (-1).
func (l *Ledger) count(e entry, by int32) {
	l.receipts += int(by)
	addCount(l.signed, e.open.Worker, int(by))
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

// excess returns the index of the receipt to drop if the one just added exceeds the limit of its
// worker or of its task, or -1. That is the least preferred, and among equals the highest.
//
// A receipt that arrives before those of its inputs may be dropped although it would count later.
// LackedBy then sends it again, or its task runs again.
func (l *Ledger) excess(r *record, added *protocol.Receipt) int {
	own := 0
	for _, e := range r.receipts {
		if e.open.Worker == added.Worker {
			own++
		}
	}
	if own <= maxReceiptsPerWorker && len(r.receipts) <= maxReceiptsPerTask {
		return -1
	}
	order := func(a, b entry) int { return 0 }
	if l.preference != nil {
		order = l.preference(added.Task)
	}
	worst := -1
	for i, e := range r.receipts {
		if own > maxReceiptsPerWorker && e.open.Worker != added.Worker {
			continue // a worker that exceeds its limit loses one of its own
		}
		if worst < 0 || order(e, r.receipts[worst]) >= 0 {
			worst = i
		}
	}
	return worst
}

// varies reports whether a task's receipts differ in their results or inputs.
func (r *record) varies() bool {
	return r.disputed() || slices.ContainsFunc(r.receipts, func(e entry) bool { return e.open.Inputs != r.receipts[0].open.Inputs })
}

// covers reports whether a receipt belongs to a task of this job.
func (l *Ledger) covers(r *protocol.Receipt) bool {
	return r.Job == l.job && l.tasks.contains(r.Task) && !l.pruned(r.Task)
}

func (r *record) find(s *protocol.SignedReceipt) (at int, found bool) {
	return slices.BinarySearchFunc(r.receipts, s, func(e entry, s *protocol.SignedReceipt) int {
		return cmp.Or(bytes.Compare(e.signed.Body, s.Body), cmp.Compare(e.signed.Index, s.Index))
	})
}

// AddFact adds a verified fact and reports whether it is new.
func (l *Ledger) AddFact(signed protocol.Signed, open *protocol.Fact) bool {
	if open.Run != nil && !l.tasks.contains(open.Run.Task) {
		return false
	}
	if open.Loss != nil && !l.tasks.contains(open.Loss.Task) {
		return false
	}
	if open.Epoch > maxEpochs || open.Epoch > 0 && !l.merges {
		return false
	}
	return open.Job == l.job && !l.Past().Supersedes(open) && l.facts.add(signed, open)
}

// Fact returns the fact of the given kind that is in effect, or nil. Among equals it prefers the lowest root,
// then the earliest time. During a conflict, the Final fact that it returns only ends the job; see Plan.State.
func (l *Ledger) Fact(kind protocol.FactKind) *protocol.Fact {
	if kind == protocol.Final {
		if chosen := l.chosenFinal(); chosen != nil {
			return chosen
		}
	}
	if list := l.facts.job[kind]; len(list) > 0 && !l.IsVoid(list[0].open) {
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

// Len returns the number of receipts and facts.
func (l *Ledger) Len() int {
	n := l.receipts + l.facts.failed + len(l.facts.losses)
	for _, facts := range l.facts.job {
		n += len(facts)
	}
	return n
}

// Overflowed reports whether the ledger has dropped a receipt. The node may still hold that result,
// and must then keep the receipt elsewhere (rule R2).
func (l *Ledger) Overflowed() bool { return l.overflowed }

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
