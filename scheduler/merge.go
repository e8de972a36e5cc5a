package scheduler

import (
	"cmp"
	"slices"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// When the sides of a partition meet, a job that merges loses no work (rule R25). This file derives its outcome
// from the ledger alone, whatever the order in which the records arrived:
//
//   - Of a task's results, a success counts before a failure, and a stationary worker's before a portable one's.
//   - A Final fact without a failed task is never void. Of several with the same output, the one with the fewest results
//     of portable workers counts, then the one that states more copies, then the lowest root. conflict.go has the others.
//   - Any other end that has a verdict is void once a later epoch has begun. reopen.go decides when one does.
//   - A failure that a Reopened fact names does not count, so its task is open again.

// merger ranks the runs of a task. Its zero value ranks all alike.
//
// Invariant: it is derived from the ledger's facts. When it changes, the plan derives its results again.
type merger struct {
	// grades is false unless the job merges, and also while a Final fact without a verdict is in effect. Its
	// author took the lowest results, and the plan must lead to its root.
	grades bool
	final  bool // a Final fact is in effect, which may have been built on a voided failure
	voided map[protocol.Voided]bool
}

// compare orders two receipts of one task, the better first.
func (m *merger) compare(a, b entry) int {
	if !m.grades {
		return 0
	}
	x, y := a.open.Outcome(), b.open.Outcome()
	return cmp.Or(
		lists.TrueFirst(!m.isVoided(a), !m.isVoided(b)),
		cmp.Compare(x.FailedItems, y.FailedItems),
		lists.TrueFirst(!x.Portable, !y.Portable),
	)
}

// isVoided reports whether a Reopened fact names a receipt. Only a failure can be voided.
func (m *merger) isVoided(e entry) bool {
	return len(m.voided) > 0 && e.failed() && m.voided[e.voided()]
}

// ignores reports whether a task has no result although e is its best receipt.
func (m *merger) ignores(e entry) bool { return !m.final && m.isVoided(e) }

func (e entry) failed() bool { return e.open.Outcome().FailedItems > 0 }

func (e entry) voided() protocol.Voided { return protocol.Voided{Task: e.open.Task, Receipt: e.id()} }

// followEnd updates the merger and the results after a fact of the given kind was added.
func (p *Plan) followEnd(kind protocol.FactKind) {
	mayChangeEnd := []protocol.FactKind{protocol.Final, protocol.Failed, protocol.Reopened, protocol.Removed, protocol.Resolved}
	if !p.Ledger.merges || !slices.Contains(mayChangeEnd, kind) {
		return
	}

	before, final := p.merger, p.Ledger.Fact(protocol.Final)
	p.merger = merger{grades: final == nil || final.Verdict != nil, final: final != nil, voided: map[protocol.Voided]bool{}}
	for _, s := range p.Ledger.facts.job[protocol.Reopened] {
		for _, v := range s.open.Voids.All() {
			p.merger.voided[v] = true
		}
	}

	anyVoided := len(before.voided)+len(p.merger.voided) > 0
	p.Ledger.tasks.each(func(k protocol.Key, r *record) {
		if len(r.receipts) > 1 || anyVoided && len(r.receipts) > 0 {
			p.derive(k)
		}
	})
}

// IsVoid reports whether a fact has ended the job in an epoch that is over. A removed job stays as it has ended.
func (l *Ledger) IsVoid(f *protocol.Fact) bool {
	return f.Epoch < l.facts.epoch && f.Voidable() && len(l.facts.job[protocol.Removed]) == 0
}

// byMerit orders Final facts. The failures of one without a verdict are unknown, so it ranks between those that
// have none and those that have some.
func byMerit(a, b statement) int {
	x, y := a.open, b.open
	succeeded := func(f *protocol.Fact) bool { return f.Verdict != nil && !f.Voidable() }
	order := cmp.Or(lists.TrueFirst(succeeded(x), succeeded(y)), lists.TrueFirst(!x.Voidable(), !y.Voidable()))
	if order != 0 {
		return order
	}
	if x.Verdict == nil {
		return byRootAndTime(a, b)
	}
	if x.Voidable() && x.Epoch != y.Epoch {
		return cmp.Compare(y.Epoch, x.Epoch)
	}
	return cmp.Or(
		cmp.Compare(x.Verdict.Failed.Len(), y.Verdict.Failed.Len()),
		cmp.Compare(x.Verdict.Portable, y.Verdict.Portable),
		cmp.Compare(y.Copies, x.Copies),
		byRootAndTime(a, b),
	)
}

// byEpoch orders Failed or Reopened facts: those that are never void first, and then the latest epoch.
func byEpoch(a, b statement) int {
	x, y := a.open, b.open
	return cmp.Or(lists.TrueFirst(!x.Voidable(), !y.Voidable()), cmp.Compare(y.Epoch, x.Epoch), byRootAndTime(a, b))
}

// FinalFact returns the fact that ends the job with its current root, which has the given number of copies.
func (p *Plan) FinalFact(copies int) protocol.Fact {
	f := protocol.Fact{Job: p.Job, Kind: protocol.Final, Root: p.Root(), Copies: copies}
	if p.Ledger.merges {
		f.Epoch = p.Ledger.facts.epoch
		f.Verdict = p.verdict()
	}
	if !f.Voidable() && !p.traits.Standing {
		f.Output = p.Successes().output()
	}
	return f
}

// FailedFact returns the fact that carries out a Conclude.
func (p *Plan) FailedFact(e Conclude) protocol.Fact {
	f := protocol.Fact{
		Job: p.Job, Kind: protocol.Failed, Text: e.Text, Freed: e.Freed, Cause: e.Cause, ExitStatus: e.ExitStatus, Successor: e.Successor,
	}
	if p.failsProvisionally() && !e.Firm {
		f.Epoch = p.Ledger.facts.epoch
		f.Verdict = p.verdict()
	}
	return f
}

// lacksSuccesses reports whether the author of a Failed fact knew of a success that this ledger has no receipt for.
func (p *Plan) lacksSuccesses(failed *protocol.Fact) bool {
	if failed.Verdict == nil {
		return false
	}
	data := DataStage(p.Manifest)
	for index := range p.Manifest.Stages[data].Tasks {
		k := protocol.Key{Stage: data, Index: index}
		if failed.Verdict.Failed.Has(index) || p.Ledger.pruned(k) {
			continue
		}
		if !slices.ContainsFunc(p.Ledger.tasks.get(k).receipts, func(e entry) bool { return !e.failed() }) {
			return true
		}
	}
	return false
}

// verdict describes the results that count in the data stage. A task without one has not succeeded either.
func (p *Plan) verdict() *protocol.Verdict {
	v, data := &protocol.Verdict{}, DataStage(p.Manifest)
	for index := range p.Manifest.Stages[data].Tasks {
		k := protocol.Key{Stage: data, Index: index}
		if p.isFailure(k) && !p.Ledger.pruned(k) {
			v.Failed.Add(index)
		}

		result, _ := p.Result(k)
		fromStationary := func(e entry) bool { return e.open.Result == result && !e.open.Outcome().Portable }
		if result.Defined() && !slices.ContainsFunc(p.Ledger.tasks.get(k).receipts, fromStationary) {
			v.Portable++
		}
	}
	return v
}

// isFailure reports whether task k has no result, or one that reports a failure.
func (p *Plan) isFailure(k protocol.Key) bool { return !p.isDone(k) || p.tasks.get(k).failed > 0 }

// succeeded reports whether task k has a result without failures that no coordinator has found to be lost.
func (p *Plan) succeeded(k protocol.Key) bool {
	t := p.tasks.get(k)
	exists := func(e entry) bool { return e.open.Result == t.result && p.Ledger.lostRank(e) == 0 }
	return p.available(k) && t.failed == 0 && slices.ContainsFunc(p.Ledger.tasks.get(k).receipts, exists)
}

// failsProvisionally reports whether a live run voids the job's Failed fact. The caller of a job of items awaits
// its first error instead, so such a job fails at once, and without a verdict.
func (p *Plan) failsProvisionally() bool { return p.Ledger.merges && p.traits.Merges }

// reducesRuns reports whether the job's programs may have side effects, so that its coordinator compares their runs.
func (p *Plan) reducesRuns() bool {
	return p.Ledger.merges || runsSingly(p.Manifest) && !p.traits.Replicas
}

// runsSingly reports whether a job has no backup runs, and accepts runs whose results differ.
func runsSingly(m *protocol.Manifest) bool { return m.Policy.NoBackups && m.Mode != protocol.Strict }

// wantsOneRun reports whether two live runs of task k are reduced to one. A job that allows backup runs takes the first
// result instead, or a stuck run would block it.
func (p *Plan) wantsOneRun(k protocol.Key) bool {
	return p.reducesRuns() && len(p.Manifest.Stages[k.Stage].Steps) > 0 && !allowsBackups(p.Manifest, k.Stage)
}

// keepsLiveRuns reports whether a run of task k also outlives the failure of another.
func (p *Plan) keepsLiveRuns(k protocol.Key) bool { return p.Ledger.merges && p.wantsOneRun(k) }

// describeMerge adds to a job's state what the merging of partitions has done to it.
func (p *Plan) describeMerge(st *protocol.JobState) {
	if !p.Ledger.merges {
		return
	}
	st.Epoch = p.Ledger.facts.epoch
	if f := p.Ledger.Fact(protocol.Reopened); f != nil {
		st.Reopened = f.Text
	}
	st.Rivals = p.rivals()

	end := p.Ended()
	st.Voidable = end.Voidable() && p.Ledger.Fact(protocol.Removed) == nil
	if end == nil || end.Kind != protocol.Final || end.Verdict == nil || end.Root == p.lastResult() {
		return
	}
	st.Unwell = end.Verdict.Failed.Len() // this node lacks some receipts, or counts the wrong ones
}

// rivals counts the runs of the data stage that have lost against another run of their task.
func (p *Plan) rivals() int {
	n := 0
	for _, s := range p.Ledger.facts.job[protocol.Interrupted] {
		if s.open.Cut.Superseded {
			n++
		}
	}
	if p.Ledger.receipts == p.Done() {
		return n
	}

	data := DataStage(p.Manifest)
	p.Ledger.tasks.each(func(k protocol.Key, r *record) {
		if k.Stage == data {
			n += len(r.receipts)
		}
	})
	return n - p.done[data]
}
