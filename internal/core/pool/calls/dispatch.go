package calls

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/frame"
)

// This file assigns calls to workers. All of its methods require Session.mu.

const (
	// pipelineTime is the amount of work that is pipelined to a worker so that it does not wait for its
	// next call. It exceeds the network latency.
	pipelineTime = 5 * time.Millisecond
	// pipelineBytes limits the size of the calls that are pipelined to a worker.
	pipelineBytes = 1 << 20
	// maxFailures is the number of workers that may fail to start on a node before the session
	// stops using the node.
	maxFailures = 2
	// startBackoff is the backoff after a worker failed to start on a node.
	startBackoff = 500 * time.Millisecond
	// rebalanceInterval is how often a session with pending calls checks whether to move some.
	rebalanceInterval = 20 * time.Millisecond
	// loadRefreshInterval is how often it refreshes the load of the nodes.
	loadRefreshInterval = time.Second
	// stuckAfter is how long a call may run before the calls pipelined after it are recalled.
	stuckAfter = 2 * rebalanceInterval
	// speculateAfter, plus three times the average duration, is how long a call may run before a
	// second worker starts it speculatively.
	speculateAfter = time.Second
	// noNodeTimeout is how long pending calls wait when no node is available. A node that was killed may
	// restart, or another may join.
	noNodeTimeout = 10 * time.Second
)

// nodeFailures records a node's failures to start workers.
type nodeFailures struct {
	failures int       // workers that failed to start
	retryAt  time.Time // no attempt is made before this time
	err      error
}

// dispatch assigns queued calls to workers, and starts more workers if calls remain.
func (s *Session) dispatch() {
	s.assignQueued(time.Now())
	if s.queue.bytes <= s.maxQueued {
		s.change.Broadcast()
	}
	waiting, soon := s.queue.calls.Len(), 0 // soon counts the workers that are starting
	if waiting > 0 {
		for _, w := range s.workers {
			if !w.paused && (!w.ready || s.preparing(w)) {
				soon++
			}
		}
		s.startWorkers(len(s.workers) - soon + waiting)
	}
	s.urge(waiting - soon)
}

// assignQueued assigns calls in their order until no worker accepts the next one. A call that is isolated or
// prefers another node may wait although workers are idle, so the others pass it.
func (s *Session) assignQueued(now time.Time) {
	var passed []*call
	for c := s.queue.peek(); c != nil; c = s.queue.peek() {
		w := s.leastLoaded(now, c)
		if w == nil && !slices.ContainsFunc(s.workers, func(w *worker) bool { return w.accepts(now, c) }) {
			break
		}
		s.queue.pop()
		if w == nil {
			passed = append(passed, c)
		} else {
			s.assign(now, w, c)
		}
	}
	s.queue.pushFront(passed)
}

// leastLoaded returns the least loaded worker that accepts c, or nil.
func (s *Session) leastLoaded(now time.Time, c *call) *worker {
	var best *worker
	for _, w := range s.workers {
		if !w.accepts(now, c) || s.mustAvoid(c, w) || s.prefersAnother(now, c, w) {
			continue
		}
		if best == nil || len(w.assigned) < len(best.assigned) {
			best = w
		}
	}
	return best
}

func (s *Session) assign(now time.Time, w *worker, c *call) {
	if len(w.assigned) == 0 {
		w.since = now
	}
	c.workers = append(c.workers, w)
	c.since = now
	w.assigned = append(w.assigned, c)
	w.bytes += len(c.body)
	w.sent++
	w.out.Post(KindCall, c.header, c.body)
}

// startWorkers starts workers until there are want of them or the capacity is reached.
func (s *Session) startWorkers(want int) {
	borrow := s.o.Borrow && want > 0 && !slices.ContainsFunc(s.workers, func(w *worker) bool { return w.borrows })
	if borrow { // the others may never get a slot
		want = max(want, len(s.workers)+1)
	}
	for want = min(want, s.capacity()); len(s.workers) < want && !s.over; {
		place := s.pickNode()
		if place == nil {
			return
		}
		s.lastWorkerID++
		w := &worker{id: s.lastWorkerID, place: *place, created: time.Now(), out: frame.NewOutbox(), borrows: borrow}
		borrow = false
		s.workers = append(s.workers, w)
		s.wg.Go(func() { s.runWorker(w) })
	}
}

// capacity returns the number of workers that may run at once.
func (s *Session) capacity() int {
	room := 0
	for _, p := range s.places {
		if s.usable(p.ID) {
			room += p.Slots
		}
	}
	switch {
	case s.o.Now:
		return max(1, s.o.Workers)
	case s.o.Workers > 0:
		return min(s.o.Workers, room)
	}
	return room
}

func (s *Session) usable(id peer.ID) bool {
	failed := s.failed[id]
	return failed == nil || failed.failures < maxFailures
}

// pickNode returns the best node for another worker. It prefers nodes with a free slot, and then
// those with the fewest of this session's workers.
func (s *Session) pickNode() *Node {
	ours := map[peer.ID]int{}
	for _, w := range s.workers {
		ours[w.place.ID]++
	}
	now := time.Now()
	var best *Node
	var least [3]int
	for i := range s.places {
		p := &s.places[i]
		has := ours[p.ID]
		full := !s.o.Now && has >= p.Slots
		backingOff := s.failed[p.ID] != nil && now.Before(s.failed[p.ID].retryAt)
		if !s.usable(p.ID) || full || backingOff {
			continue
		}
		rank := [3]int{max(0, max(p.Load, has)+1-p.Slots), has, s.tieBreaker(i)}
		if best == nil || slices.Compare(rank[:], least[:]) < 0 {
			best, least = p, rank
		}
	}
	return best
}

// rebalance moves calls that would be answered sooner elsewhere. It runs periodically.
func (s *Session) rebalance(now time.Time) {
	s.dispatch()
	s.expectReplies()
	s.hedge()
	s.relocate(now)
	s.dismissIdle()
	s.extend(now)
	// Calls must not stay queued behind a slow call, even if no other worker is idle yet: the
	// session starts workers only for calls in its own queue, and the slow call may be waiting for
	// one of them, as at a barrier.
	for _, w := range s.workers {
		if len(w.assigned) > 1 && !w.recalling && w.stuck(now) {
			w.recalling = true
			w.out.Post(kindRecall)
		}
	}
	if !s.o.Once && s.queue.peek() == nil {
		s.speculate(now)
	}
}

// speculate starts the oldest straggling call on an idle worker too. A call is slow only next to one that has ended,
// and never if it has subtasks, which a second run would all repeat.
func (s *Session) speculate(now time.Time) {
	if s.avgDuration == 0 {
		return
	}

	var slow *call
	for _, w := range s.workers {
		for _, c := range w.assigned {
			mayRepeat := !c.done && !c.isParent && len(c.workers) == 1
			straggles := mayRepeat && now.Sub(c.since) > speculateAfter+3*cmp.Or(w.avgDuration, s.avgDuration)
			if straggles && (slow == nil || c.since.Before(slow.since)) {
				slow = c
			}
		}
	}
	if slow == nil {
		return
	}
	if w := s.leastLoaded(now, slow); w != nil && len(w.assigned) == 0 {
		s.assign(now, w, slow)
	}
}

// failIfNoNodes ends the session if no node can run the pending calls.
func (s *Session) failIfNoNodes(now time.Time, why error) {
	needsWorker := len(s.workers) == 0 && (len(s.calls) > 0 || s.o.Now)
	mayGetOne := s.nodesPaused || slices.ContainsFunc(s.places, func(p Node) bool { return s.usable(p.ID) })
	if !needsWorker || mayGetOne {
		s.noNodesSince = time.Time{}
		return
	}
	if s.noNodesSince.IsZero() {
		s.noNodesSince = now
	}
	switch {
	case len(s.places) > 0: // workers failed to start on all of them
		s.end(fmt.Errorf("%w: %s", ErrNoNodes, s.startErrors()))
	case now.Sub(s.noNodesSince) > noNodeTimeout:
		s.end(fmt.Errorf("%w any more: %w", ErrNoNodes, why))
	}
}

// startErrors lists, by node, why workers failed to start.
func (s *Session) startErrors() string {
	var all []string
	for _, p := range s.places {
		if failed := s.failed[p.ID]; failed != nil && failed.err != nil {
			all = append(all, fmt.Sprintf("on %s: %v", p.Name, failed.err))
		}
	}
	return strings.Join(all, "; ")
}
