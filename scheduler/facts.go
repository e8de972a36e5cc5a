package scheduler

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// Limits on the facts in a ledger. When a limit is exceeded, the lowest facts are kept, in an order
// that depends only on their content. Merging ledgers therefore does not depend on the order of
// arrival.
const (
	// maxFactsOfKind bounds the job-level facts of one kind. Each coordinator may record one.
	maxFactsOfKind = 64
	// maxFailuresPerTask bounds the failed runs of one task. It exceeds the retries that a manifest
	// may request.
	maxFailuresPerTask = protocol.MaxRetries + 28
	// maxFailures bounds the failed runs of one job.
	maxFailures = 1024
	// maxInterruptions bounds the interrupted runs of one job. The latest are kept.
	maxInterruptions = 256
)

// facts holds a job's signed statements: those about the whole job, about failed runs, and about
// lost results.
type facts struct {
	job    map[protocol.FactKind][]statement // sorted with orderOf
	runs   map[protocol.Key][]statement      // failed runs, sorted with byWeight
	losses map[protocol.Key]statement        // the highest round of each task
	tasks  []protocol.Key                    // the sorted keys of runs; it is replaced, and never modified
	failed int                               // the number of failed runs
	epoch  int                               // the highest of any end or Reopened fact
}

type statement struct {
	id     protocol.Digest
	signed protocol.Signed
	open   *protocol.Fact
}

func newFacts() facts {
	return facts{job: map[protocol.FactKind][]statement{}, runs: map[protocol.Key][]statement{}, losses: map[protocol.Key]statement{}}
}

func factID(s protocol.Signed) protocol.Digest { return sha256.Sum256(s.Body) }

func byID(a, b statement) int { return bytes.Compare(a.id[:], b.id[:]) }

// byWeight orders failed runs by their value as evidence: program failures, then host failures,
// then unreadable inputs, of which there may be many while nodes are offline.
func byWeight(a, b statement) int {
	return cmp.Or(cmp.Compare(weight(a.open.Run), weight(b.open.Run)), byID(a, b))
}

func weight(run *protocol.Failure) int {
	switch k := run.Kind; {
	case k.Deterministic(), run.IsWithdrawal():
		return 0
	case k == protocol.FailHost:
		return 1
	}
	return 2
}

// byRootAndTime orders facts of one kind: the lowest root first, then the earliest. Of the Cleared
// facts, those that list more dependencies or updates come first, so that a full ledger keeps the latest.
func byRootAndTime(a, b statement) int {
	return cmp.Or(
		cmp.Compare(a.open.Root, b.open.Root),
		len(metBy(b.open))-len(metBy(a.open)),
		cmp.Compare(updatesIn(b.open), updatesIn(a.open)),
		a.open.At.Compare(b.open.At),
		byID(a, b),
	)
}

// orderOf returns how many facts of a kind a ledger keeps, and their order. The first is the one in effect.
func orderOf(kind protocol.FactKind) (limit int, order func(a, b statement) int) {
	switch kind {
	case protocol.Final:
		return maxFactsOfKind, byMerit
	case protocol.Failed:
		return maxFactsOfKind, byEpoch
	case protocol.Reopened:
		return maxEpochs, byEpoch
	case protocol.Interrupted:
		return maxInterruptions, func(a, b statement) int { return byRootAndTime(b, a) }
	case protocol.Pruned:
		return 1, byProgress
	case protocol.Resolved:
		return maxFactsOfKind, byChoiceRound
	case protocol.Assigned:
		return 1, byRound
	}
	return maxFactsOfKind, byRootAndTime
}

// add adds a fact and reports whether it is new and was kept.
func (f *facts) add(signed protocol.Signed, open *protocol.Fact) bool {
	s := statement{factID(signed), signed, open}
	if open.Loss != nil {
		last, known := f.losses[open.Loss.Task]
		if known && cmp.Or(cmp.Compare(open.Loss.Round, last.open.Loss.Round), byID(s, last)) <= 0 {
			return false
		}
		f.losses[open.Loss.Task] = s
		return true
	}
	if open.Run == nil {
		limit, order := orderOf(open.Kind)
		list, added := insertBounded(f.job[open.Kind], s, limit, order)
		f.job[open.Kind] = list
		if added && (open.Kind == protocol.Reopened || open.Verdict != nil) {
			f.epoch = max(f.epoch, open.Epoch)
		}
		return added
	}
	k := open.Run.Task
	list, added := insertBounded(f.runs[k], s, maxFailuresPerTask, byWeight)
	if !added {
		return false
	}
	f.setRuns(k, list)
	return f.failed <= maxFailures || f.dropLast() != s.id
}

// insertBounded inserts a statement into a sorted list of limited length.
func insertBounded(list []statement, s statement, limit int, order func(a, b statement) int) ([]statement, bool) {
	at, found := slices.BinarySearchFunc(list, s, order)
	if found || at == limit {
		return list, false
	}
	return lists.First(limit, slices.Insert(list, at, s)), true
}

// dropLast drops the failed run that sorts last by weight, and returns its ID.
func (f *facts) dropLast() protocol.Digest {
	var last protocol.Key
	var least *statement
	for k, list := range f.runs {
		if s := &list[len(list)-1]; least == nil || byWeight(*s, *least) > 0 {
			last, least = k, s
		}
	}
	id := least.id
	f.setRuns(last, f.runs[last][:len(f.runs[last])-1])
	return id
}

// setRuns replaces the failed runs of task k.
func (f *facts) setRuns(k protocol.Key, runs []statement) {
	f.failed += len(runs) - len(f.runs[k])
	at, isListed := slices.BinarySearchFunc(f.tasks, k, protocol.Key.Compare)
	switch {
	case len(runs) > 0 && !isListed:
		f.tasks = slices.Concat(f.tasks[:at], []protocol.Key{k}, f.tasks[at:])
	case len(runs) == 0 && isListed:
		f.tasks = slices.Concat(f.tasks[:at], f.tasks[at+1:])
	}

	f.runs[k] = runs
	if len(runs) == 0 {
		delete(f.runs, k)
	}
}

// all returns the facts in a fixed order: those about the job, then the failed runs by task. It
// omits the losses, which may be as many as the tasks, and therefore travel with the receipts.
func (f *facts) all() []statement {
	var out []statement
	for _, kind := range protocol.JobFacts() {
		out = append(out, f.job[kind]...)
	}
	for _, k := range f.failedTasks() {
		out = append(out, f.runs[k]...)
	}
	return out
}

// failedTasks returns the sorted tasks that have failed runs. The caller must not modify them.
func (f *facts) failedTasks() []protocol.Key { return f.tasks }
