package scheduler

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

// moveBackoff is how long a job holds room on a node before it may move to one that promises an earlier start.
// The time doubles with each move. Promises are estimates, so the job could otherwise move forever.
var moveBackoff = backoff.Policy{First: 5 * time.Second}

// maxRest bounds the time between two ticks of a job that has all its tickets, and so the delay of its deadline.
const maxRest = 15 * time.Second

// tickets is a coordinator's view of its job's places on the waitlists of workers. A job that waits has one ticket
// on every node that could run it. A large task holds room on only one of those.
type tickets struct {
	at      map[peer.ID]issued
	stage   int       // of the tasks that were last offered
	ready   int       // the tasks that wait, up to the number of nodes
	holders []peer.ID // the nodes that hold room for them, one for each at most
	moves   int
	moved   time.Time
}

// issued is a ticket as its worker last described it.
type issued struct {
	protocol.Ticket
	offer uint64
	boot  uint64
	asOf  time.Time
	since time.Time // when the node first issued it
}

// setWaiting limits the nodes that hold room to one for each waiting task.
func (ts *tickets) setWaiting(tasks, nodes int) {
	ts.ready = min(tasks, nodes)
	ts.holders = lists.First(tasks, ts.holders)
}

// holdsOn reports whether a node that is about to be asked may hold room.
func (ts *tickets) holdsOn(node peer.ID) bool {
	if len(ts.holders) < ts.ready {
		ts.holders = lists.AppendNew(ts.holders, node)
	}
	return slices.Contains(ts.holders, node)
}

// forget records that a node has no ticket.
func (ts *tickets) forget(node peer.ID) {
	delete(ts.at, node)
	ts.holders = slices.DeleteFunc(ts.holders, func(id peer.ID) bool { return id == node })
}

func (ts *tickets) set(node peer.ID, t issued) {
	if ts.at == nil {
		ts.at = map[peer.ID]issued{}
	}
	ts.at[node] = t
}

// note records a node's ticket. If that node should hold room in place of another, it returns both.
func (ts *tickets) note(node peer.ID, t issued) (changed []peer.ID) {
	ts.set(node, t)
	if !t.CanHold || slices.Contains(ts.holders, node) {
		return nil
	}
	tooSoonToMove := t.asOf.Sub(ts.moved) < moveBackoff.Delay(ts.moves)
	for i, id := range ts.holders {
		old, known := ts.at[id]
		if !known {
			continue
		}
		if old.CanHold {
			halvesTheWait := 2*t.Start < old.asOf.Add(old.Start).Sub(t.asOf)
			if tooSoonToMove || !halvesTheWait {
				continue
			}
			ts.moves++
			ts.moved = t.asOf
		}
		ts.holders[i] = node
		return []peer.ID{id, node}
	}
	return nil
}

// place returns the job's best place, or 0 if it has no ticket.
func (ts *tickets) place() (best int) {
	for _, t := range ts.at {
		best = min(cmp.Or(best, t.Place), t.Place)
	}
	return best
}

// reason says why a node that has not refused the job does not run it.
func (ts *tickets) reason(node peer.ID) string {
	switch t := ts.at[node]; {
	case t.Behind.Defined():
		return fmt.Sprintf("it reserves what is free for job %s, which a task without a shorter time limit could delay", t.Behind)
	case t.Lacks != "" && t.CanHold && slices.Contains(ts.holders, node):
		return fmt.Sprintf("it lacks free %s, and reserves what becomes free for this job", t.Lacks)
	case t.Lacks != "":
		return "it lacks free " + t.Lacks
	}
	return "it has the job in its queue"
}

// noteTicket handles the part of a bid that concerns the bidder's waitlist.
func (a *auction) noteTicket(now time.Time, from peer.ID, b *protocol.Bid) {
	if b.Ticket == nil {
		a.tickets.forget(from)
		return
	}
	n, _ := member.Find(a.cluster.live, from)
	t := issued{Ticket: *b.Ticket, offer: b.Reservation, boot: n.Boot, asOf: now, since: cmp.Or(a.tickets.at[from].since, now)}
	t.Renew = cmp.Or(t.Renew, worker.RenewAfter(a.plan.traits.Scripts, t.Place))
	a.backoffs.start(from, now.Add(t.Renew)) // or until it wakes this node
	for _, id := range a.tickets.note(from, t) {
		a.backoffs.end(id)
	}
}

// nextRenewal returns when the next of the job's tickets is due, or the zero time if some node has yet to issue one.
func (a *auction) nextRenewal(now time.Time) time.Time {
	if len(a.tickets.at) == 0 {
		return time.Time{}
	}
	next := now.Add(maxRest)
	for _, n := range a.cluster.sharedCapable(a.tickets.stage) {
		if _, hasTicket := a.tickets.at[n.ID]; !hasTicket {
			return time.Time{}
		}
		if due := a.backoffs.askAfter[n.ID]; due.Before(next) {
			next = due
		}
	}
	return next
}

// silentReason is the reason for a node that has not answered an offer in time.
const silentReason = "it did not respond"

// noteSilence records such a node. If the offer was to renew a ticket, the next is not sent sooner, or a long queue
// would swamp a node that is merely slow. That node may still have the ticket, and wake it.
func (a *auction) noteSilence(now time.Time, node peer.ID) {
	a.backoffs.refuse(node, silentReason, now.Add(max(silenceWait, min(a.tickets.at[node].Renew, maxRest))))
	a.tickets.forget(node)
}

// awaitsStationary reports whether a portable node should leave the job's scripts to a stationary one that has
// room, but has just become available and is still gathering tickets.
func (a *auction) awaitsStationary(now time.Time, n Node) bool {
	if !n.Portable {
		return false
	}
	gathering := slices.DeleteFunc(a.withPossibleRoom(now, a.cluster.live), func(other Node) bool {
		t, known := a.tickets.at[other.ID]
		return !known || now.Sub(t.since) >= noRoomAfter
	})
	return a.plan.prefersStationary(n, gathering)
}

// withPossibleRoom returns the nodes of a list that are not known to be full, and on which replicas do not keep failing.
func (a *auction) withPossibleRoom(now time.Time, nodes []Node) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool {
		return a.tickets.showsNoRoom(n.ID) || a.isSuspect(now, n.ID)
	})
}

// isSuspect reports whether the job is a service whose replicas keep failing on a node.
func (a *auction) isSuspect(now time.Time, node peer.ID) bool {
	return a.restarts != nil && a.restarts.isSuspect(now, node)
}

// showsNoRoom reports whether the job's ticket at a node waits for room, or behind another job.
func (ts *tickets) showsNoRoom(node peer.ID) bool {
	t := ts.at[node]
	return t.Lacks != "" || t.Behind.Defined()
}

// forgetLostTickets drops the tickets of nodes that have left, restarted or stopped accepting work, and
// those that were not renewed.
func (a *auction) forgetLostTickets(now time.Time) {
	for id, t := range a.tickets.at {
		if n, alive := member.Find(a.cluster.live, id); !alive || t.isLost(now, &n) {
			a.tickets.forget(id)
			a.backoffs.end(id)
		}
	}
}

// isLost reports whether a ticket has expired, or its live node has restarted or stopped accepting work.
func (t issued) isLost(now time.Time, n *Node) bool {
	expired := now.Sub(t.asOf) > worker.TicketLives*t.Renew
	refusesWork := n.Paused || n.Draining
	return expired || n.Boot != t.boot || refusesWork
}

// returnTicket gives up the ticket that a node has issued for an offer.
func (a *auction) returnTicket(node peer.ID, offer uint64) Effect {
	a.tickets.forget(node)
	return Send{To: node, Message: &protocol.Award{Job: a.plan.Job, Reservation: offer}}
}

// returnTickets gives up all tickets, because no task waits any longer.
func (a *auction) returnTickets() (out []Effect) {
	a.search.satisfied(a.backoffs)
	if len(a.tickets.at)+len(a.tickets.holders) == 0 {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(a.tickets.at)) {
		a.backoffs.end(id)
		out = append(out, Send{To: id, Message: &protocol.Award{Job: a.plan.Job, Reservation: a.tickets.at[id].offer}})
	}
	a.tickets = tickets{}
	return out
}

// wakeUp handles a worker's message that a ticket's turn has come. The coordinator makes an offer at
// once, or returns the ticket if it has nothing to offer to that worker. It keeps the ticket while
// all waiting tasks are in offers to other nodes, which may have no room.
func (a *auction) wakeUp(now time.Time, from peer.ID, b *protocol.Bid, tick func(time.Time) []Effect) []Effect {
	a.backoffs.hasRoom(from)
	if t, known := a.tickets.at[from]; known { // it is now first in the queue
		t.asOf = now
		t.Renew = worker.RenewAfter(true, 1)
		a.tickets.set(from, t)
	}
	out := tick(now)
	if a.offers.awaited()[from] {
		return out
	}
	unoffered := a.assigner.throttle(now, a.assigner.free(1, skipNone))
	if len(a.offers.open) == 0 || len(unoffered) > 0 {
		out = append(out, a.returnTicket(from, b.Reservation))
	}
	return out
}

// waitingSince returns the time by which workers order the tickets of a stage that is no script's. A job begins at its
// earliestStart, and falls back by the time that its tasks have run, so that jobs of one priority take turns. It never
// falls back by more than one task from now. Joining results costs it no turn.
func (a *auction) waitingSince(now time.Time, stage int) time.Time {
	m := a.plan.Manifest
	since := earliestStart(m)
	if len(m.Stages[stage].Steps) > 0 {
		for i := range a.took {
			since = since.Add(a.took[i].Sum())
		}
	}
	if latest := a.clock.at(now).Add(a.took[stage].Mean()); since.After(latest) && a.plan.Done() > 0 {
		return latest
	}
	return since
}
