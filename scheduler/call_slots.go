package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Calls, for which a client is waiting, share a node's slots with tasks. A call handler holds a
// slot while it runs. It gets a free slot before queued tasks do, but never preempts a task. It
// yields the slot between two calls once it has had its turn and others are waiting.
const (
	// callTurn is the minimum time that a handler keeps its slot. It is much longer than a handover
	// takes.
	callTurn = 100 * time.Millisecond
	// maxCallSlots bounds the handlers that hold a slot or wait for one.
	maxCallSlots = 1 << 14
)

// callSlots tracks the handlers that hold a slot or wait for one.
type callSlots struct {
	held    []callSlot
	waiting []callSlot
	// owed means that the next free slot goes to a task, because a handler yielded it for that.
	owed bool
}

// callSlot is one handler's request for a slot.
type callSlot struct {
	id    uint64
	by    Caller
	since time.Time // when the slot was granted
	lent  bool
	cores int
	fixed bool // it was taken with TakeSlot, and is never yielded
}

// Caller identifies the client of a call handler: one session of a peer.
type Caller struct {
	Peer    peer.ID
	Session uint64
}

// Granted is an effect that hands a requested slot to its handler.
type Granted struct{ Slot uint64 }

func (Granted) effect() {}

// AskSlot requests a slot for a call handler, under an id that must be new. A Granted effect
// follows when a slot is free. AskSlot returns false if there are too many requests.
func (w *Worker) AskSlot(now time.Time, id uint64, by Caller) ([]Effect, bool) {
	if len(w.calls.waiting)+len(w.calls.held) >= maxCallSlots {
		return nil, false
	}
	w.calls.waiting = append(w.calls.waiting, callSlot{id: id, by: by, cores: w.slotSize(id)})
	return w.fill(now), true
}

// TakeSlot is like AskSlot, but grants the slot at once, even if that oversubscribes the node.
// Nothing else starts until the excess has ended.
func (w *Worker) TakeSlot(now time.Time, id uint64, by Caller) ([]Effect, bool) {
	if len(w.calls.waiting)+len(w.calls.held) >= maxCallSlots {
		return nil, false
	}
	w.calls.held = append(w.calls.held, callSlot{id: id, by: by, since: now, cores: w.slotSize(id), fixed: true})
	return []Effect{Granted{id}}, true
}

// GiveSlot releases a slot, or cancels the request for it.
func (w *Worker) GiveSlot(now time.Time, id uint64) []Effect {
	is := func(s callSlot) bool { return s.id == id }
	w.calls.waiting = slices.DeleteFunc(w.calls.waiting, is)
	w.calls.held = slices.DeleteFunc(w.calls.held, is)
	return w.fill(now)
}

// LendSlot lets others use a slot while its handler waits for calls of its own. With lent false,
// the handler takes the slot back and continues at once.
func (w *Worker) LendSlot(now time.Time, id uint64, lent bool) []Effect {
	for i := range w.calls.held {
		if s := &w.calls.held[i]; s.id == id {
			s.lent = lent
		}
	}
	return w.fill(now)
}

// SlotWanted reports whether a handler should yield its slot after a call. It should if it has had
// its turn and another caller is waiting, or if tasks are waiting and it has held the slot for as
// long as a task takes.
func (w *Worker) SlotWanted(now time.Time, id uint64) bool {
	at := slices.IndexFunc(w.calls.held, func(s callSlot) bool { return s.id == id })
	if at < 0 || w.paused {
		return true
	}
	s := w.calls.held[at]
	had := now.Sub(s.since)
	if had < callTurn {
		return false
	}
	if slices.ContainsFunc(w.calls.waiting, func(x callSlot) bool { return x.by != s.by }) {
		return true
	}
	if len(w.queue) == 0 || had < w.took.mean() {
		return false
	}
	w.calls.owed = true
	return true
}

// CallSlots returns the number of slots that call handlers are using.
func (w *Worker) CallSlots() int {
	n := 0
	for _, s := range w.calls.held {
		if !s.lent {
			n += s.cores
		}
	}
	return n
}

// processSlots returns the part of CallSlots that is never yielded.
func (w *Worker) processSlots() int {
	n := 0
	for _, s := range w.calls.held {
		if s.fixed && !s.lent {
			n += s.cores
		}
	}
	return n
}

// wideCallWaits reports whether free slots are being collected for a handler that needs several.
func (w *Worker) wideCallWaits() bool {
	return !w.calls.owed && slices.ContainsFunc(w.calls.waiting, func(s callSlot) bool { return s.cores > 1 })
}

// grant gives free slots to waiting handlers. Each goes to the caller with the fewest slots, and
// among those to the oldest request.
func (w *Worker) grant(now time.Time) []Effect {
	var out []Effect
	c := &w.calls
	if len(w.queue) == 0 {
		c.owed = false
	}
	if c.owed || w.paused {
		return nil
	}
	cores := w.usedSlots()
	for len(c.waiting) > 0 && cores < w.slots {
		has := map[Caller]int{}
		for _, s := range c.held {
			has[s.by]++
		}
		next := 0
		for i, s := range c.waiting {
			if has[s.by] < has[c.waiting[next].by] {
				next = i
			}
		}
		s := c.waiting[next]
		if cores+s.cores > w.slots {
			break
		}
		c.waiting = slices.Delete(c.waiting, next, next+1)
		s.since = now
		c.held = append(c.held, s)
		out = append(out, Granted{s.id})
		cores += s.cores
	}
	return out
}

// callers adds the peers whose calls hold slots here.
func (w *Worker) callers(to map[peer.ID]bool) {
	for _, s := range w.calls.held {
		to[s.by.Peer] = true
	}
}
