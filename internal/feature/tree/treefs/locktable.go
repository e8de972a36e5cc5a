package treefs

import (
	"math"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// WholeFile is the End of a lock that extends to the end of the file, however it grows.
const WholeFile = math.MaxInt64

// maxLocks limits the locked ranges of one path.
const maxLocks = 1 << 14

// Lock is an advisory lock on a range of bytes.
type Lock struct {
	Owner      uint64 // the locks of one owner do not conflict, and replace each other
	Flock      bool   // a flock(2) lock; locally, those are independent of fcntl(2) locks
	Exclusive  bool
	Start, End uint64 // inclusive
	PID        uint32 // process that holds the lock; zero if it is held through another FS
}

func (l Lock) sameOwner(other Lock) bool { return l.Owner == other.Owner && l.Flock == other.Flock }

func (l Lock) overlaps(start, end uint64) bool { return l.Start <= end && start <= l.End }

func (l Lock) conflicts(other Lock) bool {
	if l.Flock != other.Flock || l.Owner == other.Owner {
		return false
	}
	return (l.Exclusive || other.Exclusive) && l.overlaps(other.Start, other.End)
}

type heldLock struct {
	Lock
	handle *Handle // through which it was taken
}

// pathLocks is the table of the local locks on one path.
type pathLocks struct {
	// turn is held while a lock is taken or released, including the calls to the node.
	turn sync.Mutex

	mu      sync.Mutex
	held    []heldLock
	changed lifetime.Broadcast
}

// find returns the first lock that matches.
func (p *pathLocks) find(match func(heldLock) bool) (Lock, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.held, match); i >= 0 {
		return p.held[i].Lock, true
	}
	return Lock{}, false
}

// conflict returns a lock that prevents l.
func (p *pathLocks) conflict(l Lock) (Lock, bool) {
	return p.find(func(held heldLock) bool { return held.conflicts(l) })
}

func (p *pathLocks) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.held)
}

// add records a lock, which replaces its owner's other locks within its range.
func (p *pathLocks) add(l heldLock) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut(func(held heldLock) bool { return held.sameOwner(l.Lock) }, l.Start, l.End)
	p.held = append(p.held, l)
}

// remove unlocks a range of the locks that match.
func (p *pathLocks) remove(match func(heldLock) bool, start, end uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut(match, start, end)
}

// cut removes a range from the locks that match, and wakes the waiters. The caller holds p.mu.
func (p *pathLocks) cut(match func(heldLock) bool, start, end uint64) {
	var kept []heldLock
	for _, held := range p.held {
		if !match(held) || !held.overlaps(start, end) {
			kept = append(kept, held)
			continue
		}
		if before := held; held.Start < start {
			before.End = start - 1
			kept = append(kept, before)
		}
		if after := held; held.End > end {
			after.Start = end + 1
			kept = append(kept, after)
		}
	}
	p.held = kept
	p.changed.Notify()
}
