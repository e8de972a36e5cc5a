package worker

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// A pool worker holds a slot only while it answers calls, but its process keeps memory and GPUs
// between calls. It therefore leases them for its whole life, and must exit to give them back.
const (
	// idleLeaseTurn and busyLeaseTurn are how long a pool worker keeps a lease that others wait for.
	// A restart may have to load a model again, so a busy worker gets a long turn.
	idleLeaseTurn = time.Second
	busyLeaseTurn = time.Minute
)

// lease is the reservation of one pool worker.
type lease struct {
	id    uint64
	by    Caller
	cores int // the size of its slot
	grant alloc.Grant
	since time.Time // when it was granted
	urged bool      // see Worker.Urge
}

func (l *lease) held() bool { return !l.since.IsZero() }

// AskLease requests resources for the call handler with the given id, before its first AskSlot. A
// Granted effect follows when they are free. AskLease returns false if the node does not have
// them, or if there are too many requests.
func (w *Worker) AskLease(now time.Time, id uint64, by Caller, needs protocol.Needs) ([]effect.Effect, bool) {
	r := alloc.RequestOf(&needs)
	r.Memory = min(r.Memory, w.memory)
	l := &lease{id: id, by: by, cores: min(max(1, needs.Cores), w.slots)}
	t := &ticket{Request: r, large: true, holds: true, tasks: 1, owner: by.owner(), due: now, lease: l}
	t.share = w.waitlist.shareOf(t.owner)
	if _, possible := w.pool.Empty().Find(r); !possible || !w.waitlist.add(t) {
		return nil, false
	}
	w.leases[id] = l
	return w.fill(now), true
}

// Leased returns the GPUs and the bytes of memory that a handler was granted.
func (w *Worker) Leased(id uint64) (gpus []protocol.GPU, memory int64) {
	if l := w.leases[id]; l != nil {
		return w.pool.Devices(l.grant), l.grant.Memory
	}
	return nil, 0
}

// EndLease releases a lease, or cancels the request for it. The handler's processes must be gone.
func (w *Worker) EndLease(now time.Time, id uint64) []effect.Effect {
	l := w.leases[id]
	if l == nil {
		return nil
	}
	delete(w.leases, id)
	w.pool.Release(l.grant)
	w.waitlist.remove(func(t *ticket) bool { return t.lease == l })
	return w.fill(now)
}

// LeaseWanted reports whether a handler should exit, because it has had its turn and a task or
// another caller is waiting for its resources.
func (w *Worker) LeaseWanted(now time.Time, id uint64, idle bool) bool {
	l, turn := w.leases[id], busyLeaseTurn
	if idle {
		turn = idleLeaseTurn
	}
	if l == nil || !l.held() || now.Sub(l.since) < turn {
		return false
	}
	pool := w.preempt.cleared().pool
	if len(w.queue) > 0 && !w.queue[0].givesWay() && pool.Blocks(l.grant, w.sizer.demandOfTask(&w.queue[0]).Request) {
		return true
	}
	return slices.ContainsFunc(w.waitlist.tickets, func(t *ticket) bool {
		ofAnother := t.lease == nil || t.lease.by != l.by
		return ofAnother && !t.owner.givesWay && pool.Blocks(l.grant, t.Request)
	})
}

// slots returns the number of slots that a handler takes. A handler without a lease takes one.
func (l *lease) slots() int {
	if l == nil {
		return 1
	}
	return l.cores
}
