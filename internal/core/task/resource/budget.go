package resource

import (
	"math"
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
// place. It measures memory only on Linux.
//
// A Budget is safe for concurrent use, and has no goroutine while there are no runs.
type Budget struct {
	limit int64

	mu    sync.Mutex
	runs  map[*budgetRun]bool
	timer *time.Timer // nil while there are no runs
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int64) *Budget { return &Budget{limit: limit, runs: map[*budgetRun]bool{}} }

// budgetRun is a run that counts against a budget.
type budgetRun struct {
	Share
	child   int   // the process that runs it
	wasm    bool  // it runs inside that process
	limit   int64 // the child enforces this itself
	evicted chan *Shortage
}

// join adds a run. The caller must call leave when the run ends or is evicted.
func (b *Budget) join(r *budgetRun) (leave func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.runs[r] = true
	if b.timer == nil {
		b.timer = time.AfterFunc(minBudgetInterval, b.check)
	}
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.runs, r)
		if len(b.runs) == 0 && b.timer != nil && b.timer.Stop() { // otherwise check is running
			b.timer = nil
		}
	}
}

// check samples the runs, evicts at most one, and schedules the next check.
func (b *Budget) check() {
	used := map[*budgetRun]int64{}
	b.mu.Lock()
	for r := range b.runs {
		used[r] = 0
	}
	b.mu.Unlock()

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
	if headroom < 0 {
		if r, shortage := evict(used, floor, -headroom); b.runs[r] {
			delete(b.runs, r)
			r.evicted <- shortage
		}
	}
	if len(b.runs) == 0 {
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
