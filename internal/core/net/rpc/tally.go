package rpc

import (
	"maps"
	"sync"

	"github.com/meshnode/meshnode/api"
)

// Tally is a set of named counters. Names must be program constants, never peer input, so that the
// set stays small. The zero value is ready for concurrent use.
type Tally struct {
	mu     sync.Mutex
	counts map[string]int64
}

// Add increments the named counter. It ignores the empty name.
func (t *Tally) Add(name string) {
	if name == "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = map[string]int64{}
	}
	t.counts[name]++
}

// All returns a copy of the counters, which is never nil.
func (t *Tally) All() map[string]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := map[string]int64{}
	maps.Copy(out, t.counts)
	return out
}

// Refuse counts a rejection under its cause.
func (t *Tally) Refuse(cause api.Refusal) { t.Add(string(cause)) }
