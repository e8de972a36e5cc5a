package resource

import (
	"cmp"
	"maps"
	"math"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	// growthRate is the fastest that programs are assumed to touch new memory, in bytes per second.
	// The budget samples often enough that they cannot use up the headroom between two samples.
	growthRate        = 4 << 30
	minBudgetInterval = 50 * time.Millisecond
	maxBudgetInterval = time.Second
	// When the machine has less than lowMemory available, the kernel is about to kill a process. The
	// budget then evicts a run, but only one that uses more than largeRun: smaller ones are unlikely
	// to be the cause.
	lowMemory = 128 << 20
	largeRun  = 1 << 30
	// wasmOverhead is the memory of a child that does not count as its module's: the runtime and the
	// compiled code.
	wasmOverhead = 256 << 20
)

// Budget keeps the total memory of runs within a node's limit, across any number of pools. A run may
// use more than it has reserved while memory is free. When the total exceeds the limit, the budget
// evicts the run that is furthest over its reservation, unless preemptible runs can give way in its
// place. Suspended runs go before all others. It measures memory only on Linux.
//
// A Budget is safe for concurrent use, and has no goroutine while all runs are suspended and no other work runs.
type Budget struct {
	limit int64

	mu sync.Mutex
	// A run is in at most one of these. It leaves both when it is evicted, so that happens only once.
	runs      map[*budgetRun]bool
	suspended map[*budgetRun]int64 // with the bytes that each has
	inProcess struct{ count, reserved int64 }
	timer     *time.Timer // nil unless needsChecks
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int64) *Budget {
	return &Budget{limit: limit, runs: map[*budgetRun]bool{}, suspended: map[*budgetRun]int64{}}
}

// budgetRun is a run that counts against a budget.
type budgetRun struct {
	Share
	child   int   // the process that runs it
	wasm    bool  // it runs inside that process
	limit   int64 // the child enforces this itself
	evicted chan *Shortage
}

// update calls change with mu held. It then evicts the suspended runs whose memory other work has reserved, and starts or
// stops the checks.
func (b *Budget) update(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
	if len(b.suspended) > 0 {
		b.evictSuspended(b.demand(nil, 0) - b.limit)
	}

	switch needed := b.needsChecks(); {
	case needed && b.timer == nil:
		b.timer = time.AfterFunc(minBudgetInterval, b.check)
	case !needed && b.timer != nil && b.timer.Stop(): // otherwise check is running
		b.timer = nil
	}
}

// needsChecks reports whether memory may grow in a way that the budget can answer. The caller must hold mu.
func (b *Budget) needsChecks() bool {
	return len(b.runs) > 0 || b.inProcess.count > 0 && len(b.suspended) > 0
}

// demand returns the bytes that all work and the suspended runs need together. Work needs what it has reserved, or
// what it uses if that is more. The argument own is the memory of the node's process. The caller must hold mu.
func (b *Budget) demand(used map[*budgetRun]int64, own int64) (total int64) {
	for r := range b.runs {
		total += max(r.Reserved, used[r])
	}
	for _, n := range b.suspended {
		total += n
	}
	if b.inProcess.count > 0 {
		total += max(b.inProcess.reserved, own)
	}
	return total
}

// evictSuspended evicts suspended runs, the largest first, until they have freed the missing bytes or none is left.
// The caller must hold mu.
func (b *Budget) evictSuspended(missing int64) {
	for missing > 0 && len(b.suspended) > 0 {
		largest := slices.MaxFunc(slices.Collect(maps.Keys(b.suspended)), func(x, y *budgetRun) int {
			return cmp.Compare(b.suspended[x], b.suspended[y])
		})
		missing -= b.suspended[largest]
		delete(b.suspended, largest)
		largest.evicted <- &Shortage{Text: "other work on the node needed the memory of the idle worker"}
	}
}

// check samples the runs, and schedules the next check. In a shortage, it evicts suspended runs, or else one other run.
func (b *Budget) check() {
	used := map[*budgetRun]int64{}
	b.mu.Lock()
	for r := range b.runs {
		used[r] = 0
	}
	own := int64(0)
	countsOwn := b.inProcess.count > 0 && len(b.suspended) > 0
	b.mu.Unlock()

	if countsOwn {
		own = processMemory(os.Getpid())
	}
	total := measure(used, math.MaxInt64)
	if total > b.limit {
		total = measure(used, 0)
	}
	headroom := b.limit - total
	floor := int64(0)
	if available, known := availableMemory(); known && headroom >= 0 {
		headroom, floor = min(headroom, available-lowMemory), largeRun
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.suspended) > 0 { // the next check shows whether their memory has been enough
		headroom = min(headroom, b.limit-b.demand(used, own))
		b.evictSuspended(-headroom)
	} else if headroom < 0 {
		if r, shortage := evict(used, floor, -headroom); b.runs[r] {
			delete(b.runs, r)
			r.evicted <- shortage
		}
	}
	if !b.needsChecks() {
		b.timer = nil
		return
	}
	b.timer.Reset(min(max(time.Duration(float64(headroom)/growthRate*float64(time.Second)), minBudgetInterval), maxBudgetInterval))
}

// measure updates the memory of each run and returns the total. It counts the shared pages of a run
// only once if the run appears to use more than exactAbove, which is slower.
func measure(used map[*budgetRun]int64, exactAbove int64) (total int64) {
	for r := range used {
		if r.wasm {
			used[r] = max(0, processMemory(r.child)-wasmOverhead)
		} else {
			used[r] = descendantMemory(r.child, exactAbove)
		}
		total += used[r]
	}
	return total
}

// evict returns the next run to kill because some bytes are missing, or nil. If the preemptible runs together have
// those bytes, the largest of them takes the place of a victim that is not preemptible, whatever it has reserved.
func evict(used map[*budgetRun]int64, floor, missing int64) (*budgetRun, *Shortage) {
	r := victim(used, floor)
	if r == nil {
		return nil, nil
	}

	var largest *budgetRun
	preemptible := int64(0)
	for other, n := range used {
		if other.Preemptible == nil {
			continue
		}
		preemptible += n
		if n > used[largest] {
			largest = other
		}
	}
	if r.Preemptible == nil && preemptible >= missing {
		return largest, largest.preemption(used[largest])
	}
	return r, r.eviction(used[r], r.limit)
}

// victim returns the run that is furthest over its reservation among those that use more than floor, or nil.
func victim(used map[*budgetRun]int64, floor int64) *budgetRun {
	var worst *budgetRun
	most := int64(0)
	for r, n := range used {
		if !r.wasm && n > r.limit {
			return nil // its child is about to kill it
		}
		excess := n - r.Reserved
		if r.Ceiling == 0 {
			excess /= 4 // prefer runs that can be retried
		}
		if n > floor && excess > most {
			worst, most = r, excess
		}
	}
	return worst
}
