// Package jobslot numbers the commands that run on a node at the same time, as GNU parallel numbers
// its job slots. Users select a device with the number, so the lowest free one is always used.
//
// A Table is safe for concurrent use.
package jobslot

import (
	"context"
	"strconv"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// Var is the environment variable that holds a command's number.
const Var = "PARALLEL_JOBSLOT"

// Request describes the number that a command needs.
type Request struct {
	// Group names the commands that must have different numbers. The empty name is the group of all
	// commands that contain {%}, whichever run they belong to.
	Group string
	// Min and Max are the lowest and the highest acceptable number, or 0 for any.
	Min, Max int
	// Waiting, if set, is called once if all acceptable numbers are in use.
	Waiting func()
}

// Table holds the numbers in use on one node. The zero value is empty.
type Table struct {
	mu    sync.Mutex
	used  map[slot]bool
	freed chan struct{} // closed when a number is released; nil if no one waits
}

type slot struct {
	group  string
	number int
}

// Take returns the lowest free number, counted from 1, as an environment entry. It waits while
// that number would exceed r.Max. The caller must call release once.
func (t *Table) Take(ctx context.Context, r Request) (entry string, release func(), err error) {
	for first := true; ; first = false {
		s, freed := t.tryTake(r)
		if freed == nil {
			return Var + "=" + strconv.Itoa(s.number), func() { t.release(s) }, nil
		}
		if first && r.Waiting != nil {
			r.Waiting()
		}
		if !lifetime.Await(ctx, freed) {
			return "", nil, ctx.Err()
		}
	}
}

// tryTake takes a number, or returns a channel that is closed when it is worth trying again.
func (t *Table) tryTake(r Request) (slot, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := slot{r.Group, max(1, r.Min)}
	for t.used[s] {
		s.number++
	}
	if r.Max > 0 && s.number > r.Max {
		if t.freed == nil {
			t.freed = make(chan struct{})
		}
		return slot{}, t.freed
	}
	if t.used == nil {
		t.used = map[slot]bool{}
	}
	t.used[s] = true
	return s, nil
}

func (t *Table) release(s slot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.used, s)
	if t.freed != nil {
		close(t.freed)
		t.freed = nil
	}
}

// Number returns the number in a command's environment, or 1 if it has none.
func Number(env []string) int {
	number := 1
	for _, entry := range env { // the last value wins
		if text, ok := strings.CutPrefix(entry, Var+"="); ok {
			if n, err := strconv.Atoi(text); err == nil {
				number = n
			}
		}
	}
	return number
}
