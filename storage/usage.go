package storage

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Limits on usage tracking. A collection that exceeds them aborts, so that it never deletes a block
// that is in use.
const (
	maxTouched = 1 << 20 // blocks used during a collection, at 16 bytes each
	maxAsked   = 1 << 16 // roots requested since the last collection, and roots waiting to be followed
)

// usage tracks the use of blocks before and during a collection. A reader records its use first and
// then looks up the block. The collector first claims the blocks to delete, excluding used ones,
// and then deletes them. One of the two therefore always sees the other. Between collections only
// candidates matter, and without any a read costs two atomic loads.
type usage struct {
	turn     chan struct{} // held by the running collection
	runs     atomic.Uint64 // number of collections started; written under mu
	armed    atomic.Bool   // there are candidates, or a collection is running; written under mu
	releases atomic.Uint64 // of guards and holds
	start    time.Time     // origin of the durations below

	// arrivals is read-locked while a block with links is written and recorded, and write-locked
	// while blocks are claimed. It is acquired before mu.
	arrivals sync.RWMutex

	mu         sync.Mutex // guards the fields below; its holder never blocks
	running    bool
	overrun    bool                     // a tracking limit was exceeded
	candidates map[digest]time.Duration // unreferenced blocks, and when each was first found
	touched    map[digest]struct{}      // blocks that were used since the collection began
	asked      map[protocol.CID]uint64  // requested roots, and the value of runs at the time
	pending    []protocol.CID           // roots that the collection must still follow
	guards     map[*guard]struct{}
	holds      map[*Hold]struct{}
	claimed    map[digest]struct{} // blocks that are being deleted
	swept      chan struct{}       // closed when they are gone; nil between batches
}

func newUsage() *usage {
	return &usage{
		turn: make(chan struct{}, 1), start: time.Now(),
		candidates: map[digest]time.Duration{}, asked: map[protocol.CID]uint64{},
		guards: map[*guard]struct{}{}, holds: map[*Hold]struct{}{},
	}
}

// touch records the use of a block and waits while it is being deleted. If the caller then finds
// the block and runs has not changed, the block will be retained.
func (u *usage) touch(c protocol.CID) (runs uint64) {
	for {
		runs, busy := u.note(c)
		if busy == nil {
			return runs
		}
		<-busy
	}
}

// note is like touch but does not wait. The caller must wait for busy if it is not nil.
func (u *usage) note(c protocol.CID) (runs uint64, busy <-chan struct{}) {
	runs = u.runs.Load() // load before armed, which is set first
	if !u.armed.Load() {
		return runs, nil
	}
	d := digestOf(c)
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.candidates, d)
	u.remember(d)
	if _, doomed := u.claimed[d]; doomed {
		busy = u.swept
	}
	return u.runs.Load(), busy
}

// remember makes the running collection retain a block. The caller holds mu.
func (u *usage) remember(d digest) {
	switch {
	case !u.running:
	case len(u.touched) < maxTouched:
		u.touched[d] = struct{}{}
	default:
		u.overrun = true
	}
}

// touchDAG records the use of the DAG under root and waits for deletions in progress. The blocks
// that the caller then finds will be retained if runs has not changed.
func (u *usage) touchDAG(root protocol.CID) (runs uint64) {
	runs, busy := u.noteDAG(root)
	if busy != nil {
		<-busy
	}
	return runs
}

// noteDAG is like touchDAG but does not wait. The caller must wait for busy if it is not nil.
func (u *usage) noteDAG(root protocol.CID) (runs uint64, busy <-chan struct{}) {
	runs = u.runs.Load()
	if !u.armed.Load() {
		return runs, nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	runs = u.runs.Load()
	delete(u.candidates, digestOf(root))
	last, again := u.asked[root]
	switch {
	case !u.running && len(u.candidates) == 0:
	case !again && len(u.asked) >= maxAsked:
		u.reset()
	default:
		u.asked[root] = runs
	}
	if u.running && (!again || last != runs) {
		u.follow(root)
	}
	return runs, u.swept
}

// reset forgets all candidates and requested roots, so a block must be found unreferenced again
// before it is collected. The caller holds mu.
func (u *usage) reset() {
	u.overrun = true
	clear(u.candidates)
	clear(u.asked)
}

// follow makes the running collection mark roots before it deletes anything else. The caller holds
// mu.
func (u *usage) follow(roots ...protocol.CID) {
	switch {
	case !u.running:
	case len(u.pending)+len(roots) <= maxAsked:
		u.pending = append(u.pending, roots...)
	default:
		u.overrun = true
	}
}

// begin starts a collection. It returns the guarded roots and the roots requested since the last
// collection.
func (u *usage) begin() (guarded, asked []protocol.CID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.running, u.overrun, u.touched, u.pending = true, false, map[digest]struct{}{}, nil
	u.armed.Store(true)
	u.runs.Add(1)
	return u.roots()
}

// roots returns the guarded and the requested roots. The caller holds mu.
func (u *usage) roots() (guarded, asked []protocol.CID) {
	for g := range u.guards {
		guarded = append(guarded, g.roots...)
	}
	return guarded, slices.Collect(maps.Keys(u.asked))
}

// end finishes a collection. If it succeeded, the roots requested before it began are forgotten.
func (u *usage) end(through bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.overrun {
		u.reset()
	}
	maps.DeleteFunc(u.asked, func(_ protocol.CID, runs uint64) bool {
		return through && runs < u.runs.Load() || len(u.candidates) == 0
	})
	u.running, u.touched, u.pending = false, nil, nil
	u.armed.Store(len(u.candidates) > 0)
}

// always is a threshold later than any time, which makes every block due.
const always = time.Duration(math.MaxInt64)

// now returns the current time on the clock used for candidates.
func (u *usage) now() time.Duration { return time.Since(u.start) }

// protected reports whether a use or a hold protects a block. The caller holds mu.
func (u *usage) protected(d digest) bool {
	if _, touched := u.touched[d]; touched {
		return true
	}
	return u.held(d)
}

// isHeld reports whether a hold protects a block.
func (u *usage) isHeld(d digest) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.held(d)
}

// held is like isHeld. The caller holds mu.
func (u *usage) held(d digest) bool {
	for h := range u.holds {
		if h.isSuspended {
			continue
		}
		if _, held := h.blocks[d]; held || h.everything {
			return true
		}
	}
	return false
}

// due reports whether an unmarked block may be deleted because it became a candidate at or before
// since. A block that is not yet a candidate becomes one now.
func (u *usage) due(d digest, since time.Duration) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.protected(d) {
		delete(u.candidates, d)
		return false
	}
	found, before := u.candidates[d]
	if !before {
		found = u.now()
		u.candidates[d] = found
	}
	return found <= since
}

// wouldBeDue is like due but changes nothing.
func (u *usage) wouldBeDue(d digest, since time.Duration) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	found, before := u.candidates[d]
	oldEnough := since == always || before && found <= since
	return oldEnough && !u.protected(d)
}

// forget removes a block from the candidates because it is reachable or deleted.
func (u *usage) forget(d digest) {
	if u.armed.Load() {
		u.mu.Lock()
		delete(u.candidates, d)
		u.mu.Unlock()
	}
}

// claim returns the blocks in batch that may still be deleted, and makes their users wait until
// unclaim. If roots are waiting to be followed, it returns those instead and claims nothing.
func (u *usage) claim(batch []protocol.CID, reached func(digest) bool) (picked, first []protocol.CID, err error) {
	u.arrivals.Lock()
	defer u.arrivals.Unlock()
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.overrun {
		return nil, nil, errOverrun
	}
	if len(u.pending) > 0 {
		first, u.pending = u.pending, nil
		return nil, first, nil
	}
	u.claimed = map[digest]struct{}{}
	u.swept = make(chan struct{})
	for _, c := range batch {
		if d := digestOf(c); !u.protected(d) && !reached(d) {
			u.claimed[d] = struct{}{}
			delete(u.candidates, d)
			picked = append(picked, c)
		}
	}
	return picked, nil, nil
}

// unclaim signals that the claimed blocks have been deleted.
func (u *usage) unclaim() {
	u.mu.Lock()
	defer u.mu.Unlock()
	close(u.swept)
	u.claimed, u.swept = nil, nil
}
