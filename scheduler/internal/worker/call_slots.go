package worker

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// Calls, for which a client is waiting, share a node's slots with tasks. A call handler holds a
// slot while it runs. It gets a free slot before queued tasks do, and stops only preemptible ones. It
// yields the slot between two calls once it has had its turn and others are waiting.
const (
	// callTurn is the minimum time that a handler keeps its slot. It is much longer than a handover
	// takes.
	callTurn = 100 * time.Millisecond
	// maxCallSlots bounds the handlers that hold a slot or wait for one.
	maxCallSlots = 1 << 14
)

// callSlots tracks the handlers that hold a slot or wait for one.
//
// Invariants:
//   - A request is in one of held, waiting and barred, and together they have at most maxCallSlots.
//   - waiting is in order of arrival, except that the requests of a family may swap places.
//   - No waiting request is granted while a slot is owed to a task.
type callSlots struct {
	held    []callSlot
	waiting []callSlot
	barred  []callSlot // by a drain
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
	urged bool // see Worker.Urge
}

// Caller identifies the client of a call handler: one session of a peer.
type Caller struct {
	Peer    peer.ID
	Session uint64
	// Account is the submitter whose share its leases count toward, if that is not Peer.
	Account peer.ID
	// Urges means that its requests stop preemptible scripts only after Worker.Urge.
	Urges bool
	// Family and Depth are those of protocol.Engage.
	Family uint64
	Depth  int
	// InProcess means that its handlers are Go functions, which end with the node.
	InProcess bool
	// IsLocal means that it is a session of this node.
	IsLocal bool
}

// family identifies the callers that share slots as one: a session, and all that its calls have opened.
func (c Caller) family() Caller {
	if c.Family == 0 {
		return Caller{Peer: c.Peer, Session: c.Session}
	}
	return Caller{Family: c.Family}
}

// precedes reports whether the calls of c are subtasks that should end before other starts more.
func (c Caller) precedes(other Caller) bool {
	return c.family() == other.family() && c.Depth > other.Depth
}

// AskSlot requests a slot for a call handler, under an id that must be new. A Granted effect
// follows when a slot is free. AskSlot returns false if there are too many requests.
func (w *Worker) AskSlot(now time.Time, id uint64, by Caller) ([]effect.Effect, bool) {
	if !w.calls.enqueue(callSlot{id: id, by: by, cores: w.leases[id].slots()}) {
		return nil, false
	}
	return w.fill(now), true
}

// TakeSlot is like AskSlot, but grants the slot at once, even if that oversubscribes the node.
// Nothing else starts until the excess has ended.
func (w *Worker) TakeSlot(now time.Time, id uint64, by Caller) ([]effect.Effect, bool) {
	if !w.calls.hold(callSlot{id: id, by: by, since: now, cores: w.leases[id].slots(), fixed: true}) {
		return nil, false
	}
	return []effect.Effect{effect.Granted{Slot: id}}, true
}

// GiveSlot releases a slot, or cancels the request for it.
func (w *Worker) GiveSlot(now time.Time, id uint64) []effect.Effect {
	if at := slices.IndexFunc(w.calls.held, func(s callSlot) bool { return s.id == id }); at >= 0 {
		w.preempt.freed(now, demand{cores: w.calls.held[at].cores})
	}
	w.calls.remove(id)
	return w.fill(now)
}

// LendSlot lets others use a slot while its handler waits for calls of its own. With lent false,
// the handler takes the slot back and continues at once.
func (w *Worker) LendSlot(now time.Time, id uint64, lent bool) []effect.Effect {
	w.calls.lend(id, lent)
	return w.fill(now)
}

// SlotWanted reports whether a handler should yield its slot after a call. It should if it has had
// its turn and another caller is waiting, or if tasks are waiting and it has held the slot for as
// long as a task takes. Within a family, it yields to deeper calls at once, and never to shallower ones.
func (w *Worker) SlotWanted(now time.Time, id uint64) bool {
	at := slices.IndexFunc(w.calls.held, func(s callSlot) bool { return s.id == id })
	if at < 0 || w.rests() {
		return true
	}
	s := w.calls.held[at]
	if w.parents.drainBarsCall(s) || slices.ContainsFunc(w.calls.waiting, func(x callSlot) bool { return x.by.precedes(s.by) }) {
		return true
	}
	had := now.Sub(s.since)
	if had < callTurn {
		return false
	}
	if slices.ContainsFunc(w.calls.waiting, func(x callSlot) bool { return x.by != s.by && !s.by.precedes(x.by) }) {
		return true
	}
	if len(w.queue) == 0 || had < w.took.Mean() {
		return false
	}
	w.calls.setOwed(true)
	return true
}

// CallSlots returns the number of slots that call handlers are using.
func (w *Worker) CallSlots() int { return w.calls.used() }

// RunningFuncs returns the number of Go functions that hold a slot for calls, even a lent one.
func (w *Worker) RunningFuncs() (n int) {
	for _, s := range w.calls.held {
		if s.by.InProcess && !s.fixed {
			n++
		}
	}
	return n
}

// grant gives free slots to waiting handlers.
func (w *Worker) grant(now time.Time) []effect.Effect {
	if w.draining || len(w.calls.barred) > 0 {
		w.calls.bar(w.parents.drainBarsCall)
	}
	if len(w.queue) == 0 {
		w.calls.setOwed(false)
	}
	if w.rests() {
		return nil
	}
	granted := w.calls.grant(now, w.slots-w.UsedSlots(), w.preempt.keptSlots())
	w.preempt.reused(len(granted))
	return granted
}

func (c *callSlots) full() bool { return len(c.waiting)+len(c.held)+len(c.barred) >= maxCallSlots }

// enqueue adds a request, and reports whether there was room for it.
func (c *callSlots) enqueue(s callSlot) bool {
	if c.full() {
		return false
	}
	c.waiting = append(c.waiting, s)
	return true
}

// hold is like enqueue, but grants the request at once.
func (c *callSlots) hold(s callSlot) bool {
	if c.full() {
		return false
	}
	c.held = append(c.held, s)
	return true
}

func (c *callSlots) remove(id uint64) {
	is := func(s callSlot) bool { return s.id == id }
	c.waiting = slices.DeleteFunc(c.waiting, is)
	c.held = slices.DeleteFunc(c.held, is)
	c.barred = slices.DeleteFunc(c.barred, is)
}

// bar divides the requests between waiting and barred.
func (c *callSlots) bar(isBarred func(callSlot) bool) {
	all := slices.Concat(c.barred, c.waiting)
	c.barred, c.waiting = nil, nil
	for _, s := range all {
		if isBarred(s) {
			c.barred = append(c.barred, s)
		} else {
			c.waiting = append(c.waiting, s)
		}
	}
}

func (c *callSlots) lend(id uint64, lent bool) {
	for i := range c.held {
		if s := &c.held[i]; s.id == id {
			s.lent = lent
		}
	}
}

// setOwed sets whether the next free slot goes to a task.
func (c *callSlots) setOwed(owed bool) { c.owed = owed }

// used returns the number of slots that are held and not lent.
func (c *callSlots) used() int {
	n := 0
	for _, s := range c.held {
		if !s.lent {
			n += s.cores
		}
	}
	return n
}

// usedByProcesses returns the part of used that is never yielded.
func (c *callSlots) usedByProcesses() int {
	n := 0
	for _, s := range c.held {
		if s.fixed && !s.lent {
			n += s.cores
		}
	}
	return n
}

// wideCallWaits reports whether free slots are being collected for a handler that needs several.
func (c *callSlots) wideCallWaits() bool {
	return !c.owed && slices.ContainsFunc(c.waiting, func(s callSlot) bool { return s.cores > 1 })
}

// grant gives free slots to waiting handlers. Optional requests leave the kept slots free.
func (c *callSlots) grant(now time.Time, free, kept int) []effect.Effect {
	var out []effect.Effect
	for len(c.waiting) > 0 && free > 0 && !c.owed {
		turn := c.nextTurn()
		next := c.deepestOf(turn)
		s := c.waiting[next]
		if s.cores > free || s.isOptional() && free <= kept {
			break
		}
		c.waiting[next] = c.waiting[turn] // so that the family does not keep the turn
		c.waiting = slices.Delete(c.waiting, turn, turn+1)
		s.since = now
		c.held = append(c.held, s)
		out = append(out, effect.Granted{Slot: s.id})
		free -= s.cores
	}
	return out
}

// nextTurn returns the index of the oldest request of the family with the fewest slots. Requests for which scripts
// are stopped go first.
func (c *callSlots) nextTurn() (next int) {
	has := map[Caller]int{}
	for _, s := range c.held {
		if !s.lent {
			has[s.by.family()]++
		}
	}
	for i, s := range c.waiting {
		best := c.waiting[next]
		if cmp.Or(lists.TrueFirst(s.urged, best.urged), has[s.by.family()]-has[best.by.family()]) < 0 {
			next = i
		}
	}
	return next
}

// deepestOf returns the index of the request that uses a turn. Running the deepest first finishes subtrees, which
// keeps the number of waiting calls small.
func (c *callSlots) deepestOf(turn int) (next int) {
	next = turn
	for i, s := range c.waiting {
		if best := c.waiting[next]; s.urged == best.urged && s.by.precedes(best.by) {
			next = i
		}
	}
	return next
}
