package scheduler

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// noRun is an index that no run has.
const noRun = -1

// timetable holds the runs of a repeating schedule, which are the tasks of the job's first stage.
//
// Invariants:
//   - Only the open run is ever ready. The stages that would join the runs' results never are, and the
//     job's root is the result of its last run.
//   - A skipped run needs no record: it is a run that has none although a later one is due. A coordinator
//     whose clock is far ahead therefore uses up the run that it starts, and no others.
//   - The ledger has no record of a run that its Pruned fact covers.
type timetable struct {
	starts []int64 // Unix times; nil unless the job repeats
	open   int     // the run that may start, or noRun; only the active coordinator sets it
}

func (t *timetable) repeats() bool { return t.starts != nil }

func (t *timetable) last() protocol.Key { return protocol.Key{Index: len(t.starts) - 1} }

func (t *timetable) start(run int) time.Time { return time.Unix(t.starts[run], 0).UTC() }

// due returns the number of runs whose time has come.
func (t *timetable) due(now time.Time) int {
	return sort.Search(len(t.starts), func(i int) bool { return t.starts[i] > now.Unix() })
}

// readyRun is Ready for a repeating schedule.
func (p *Plan) readyRun(skip func(protocol.Key) bool) []protocol.Key {
	k := protocol.Key{Index: p.runs.open}
	if p.runs.open < p.Ledger.Past().Before || p.available(k) || skip(k) {
		return nil
	}
	return []protocol.Key{k}
}

// pastRun is a run of which the ledger has a result or a failure.
type pastRun struct {
	index  int
	failed bool
}

// endedRuns returns the kept runs that have a result, and those before the given one that have only
// failures, in order.
func (p *Plan) endedRuns(before int) []pastRun {
	var out []pastRun
	p.tasks.each(func(k protocol.Key, t *task) {
		if k.Stage == 0 && t.result.Defined() {
			out = append(out, pastRun{k.Index, t.failed > 0})
		}
	})
	for _, k := range p.Ledger.facts.failedTasks() {
		onlyFailed := !p.isDone(k) && !p.withdrawn(k)
		if k.Stage == 0 && k.Index < before && onlyFailed {
			out = append(out, pastRun{k.Index, true})
		}
	}
	slices.SortFunc(out, func(a, b pastRun) int { return cmp.Compare(a.index, b.index) })
	return out
}

// addRuns returns the sums with some more ended runs.
func addRuns(sums protocol.PastRuns, runs []pastRun) protocol.PastRuns {
	for _, r := range runs {
		sums.Ended++
		if r.failed {
			sums.Failed++
		}
	}
	return sums
}

// prune returns the effect that drops the oldest runs, if more have ended than the schedule keeps. Runs
// that are not due yet do not count, so the work of a wrong clock never displaces a real run.
func (p *Plan) prune(due int) []Effect {
	ended := slices.DeleteFunc(p.endedRuns(due-1), func(r pastRun) bool { return r.index >= due })
	excess := len(ended) - p.Manifest.Schedule.Keep
	if excess <= 0 {
		return nil
	}
	past := addRuns(p.Ledger.Past(), ended[:excess])
	past.Before = ended[excess].index
	return []Effect{Record{Fact: protocol.Fact{Job: p.Job, Kind: protocol.Pruned, Past: &past}}}
}

// dropPruned forgets the runs that the ledger's Pruned fact covers.
func (p *Plan) dropPruned() {
	before := p.Ledger.Past().Before
	p.tasks.dropBefore(before, func(k protocol.Key, t *task) {
		if t.result.Defined() {
			p.done[k.Stage]--
		}
		p.failedCommands -= t.failed
		p.votes.reopen(k)
	})
	p.Ledger.dropPruned()
}

// Past returns the sums of the runs that a schedule has dropped.
func (l *Ledger) Past() protocol.PastRuns {
	if f := l.Fact(protocol.Pruned); f != nil {
		return *f.Past
	}
	return protocol.PastRuns{}
}

// pruned reports whether task k is a run that has been dropped.
func (l *Ledger) pruned(k protocol.Key) bool { return l.Past().Covers(k) }

// dropPruned removes all records of the dropped runs.
func (l *Ledger) dropPruned() {
	past := l.Past()
	l.tasks.dropBefore(past.Before, func(_ protocol.Key, r *record) {
		if len(r.receipts) > 0 {
			addCount(l.done, r.receipts[0].open.Worker, -1)
		}
		for _, e := range r.receipts {
			l.count(e, -1)
		}
	})
	for _, k := range l.facts.failedTasks() {
		if past.Covers(k) {
			l.facts.setRuns(k, nil)
		}
	}
	for k := range l.facts.losses {
		if past.Covers(k) {
			delete(l.facts.losses, k)
		}
	}
	covered := func(s statement) bool { return past.Supersedes(s.open) }
	l.facts.job[protocol.Interrupted] = slices.DeleteFunc(l.facts.job[protocol.Interrupted], covered)
}

// byProgress orders Pruned facts, with the one that drops most first.
func byProgress(a, b statement) int {
	x, y := a.open.Past, b.open.Past
	return cmp.Or(cmp.Compare(y.Before, x.Before), cmp.Compare(y.Ended, x.Ended), byID(a, b))
}

// dropBefore calls f for the tasks of the first stage below an index, zeroes their values, and frees the
// pages that have no others.
func (t *table[T]) dropBefore(index int, f func(protocol.Key, *T)) {
	for p, page := range t.pages[0] {
		dropped := lists.First(max(0, index-p*pageTasks), page)
		for i := range dropped {
			f(protocol.Key{Index: p*pageTasks + i}, &dropped[i])
		}
		clear(dropped)
		if len(dropped) == len(page) {
			t.pages[0][p] = nil
		}
	}
}
