package scope

import "sync/atomic"

// Tally counts how often a node has called one function with an item. A nil Tally counts nothing.
type Tally struct{ runs, failures atomic.Int64 }

// Add counts some runs, of which some have failed.
func (t *Tally) Add(runs, failures int) {
	if t != nil {
		t.runs.Add(int64(runs))
		t.failures.Add(int64(failures))
	}
}

// Read returns the sums.
func (t *Tally) Read() (runs, failures int64) { return t.runs.Load(), t.failures.Load() }
