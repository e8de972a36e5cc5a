package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

const (
	// maxCallInput is the input up to which it does not matter where a call runs.
	maxCallInput = 128 << 10
	// maxAlone bounds the time for which a call waits at one node alone.
	maxAlone = time.Second
)

// firstOffer lets an auction offer a call to one node first. A call often takes less time than an auction among
// several nodes, and any free slot is as good as another. That node is the coordinator itself if it can run the call,
// which costs no message, and otherwise the least loaded one nearby.
//
// Invariants:
//   - The first node gets the call only for a free slot, so long calls spread over idle nodes at once.
//   - Other nodes are asked as soon as it has answered in any other way, or has missed the offer's deadline. The only
//     exception is a ticket with Soon. That is renewed every timing.SoonWait, and the others are asked once it has
//     lost Soon, has not moved up, or is older than maxAlone. With a fixed wait, one stall would spread all waiting
//     calls. Slots would then idle during their wake-ups, so that all later calls would wait too long and spread too.
//   - Once it is over, it never begins again.
type firstOffer struct {
	node  peer.ID // empty until the offer is made
	began time.Time
	place int       // of its ticket, or 0
	until time.Time // when the ticket is renewed, and must have a better place
	over  bool
}

// isPlainCall reports whether a job's only work is one task of Go functions, which any node would run equally well.
func isPlainCall(m *protocol.Manifest) bool {
	stage := &m.Stages[0]
	isOther := func(p protocol.Program) bool { return p.Kind != protocol.Func }
	runsFunctions := len(stage.Steps) > 0 && !slices.ContainsFunc(stage.Steps, isOther)
	isOneTask := stage.Tasks == 1 && DataStage(m) == 0
	hasDefaultPolicy := m.Policy.WithDefaults().Strategy == protocol.ByLoad && !m.Policy.Verifies()
	isSmall := isOneTask && m.Bytes <= maxCallInput && !m.Traits().Standing
	return runsFunctions && isSmall && hasDefaultPolicy
}

// isPending reports whether a node has been asked alone, and the others still wait.
func (f *firstOffer) isPending() bool { return f.node != "" && !f.over }

// end gives up a pending offer.
func (f *firstOffer) end() {
	if f.isPending() {
		f.over = true
	}
}

// answered records a reply to an offer. It reports whether that is a bid to turn down, because it is for a place in a
// queue or for the room of preemptible scripts, while another node may be idle.
func (f *firstOffer) answered(now time.Time, b *protocol.Bid) (turnDown bool) {
	if !f.isPending() {
		return false
	}
	if b.Tasks == 0 {
		f.over = !f.awaits(now, b.Ticket)
		return false
	}

	f.over = true
	hasFreeSlot := b.Start == 0 && b.Free.Cores > 0 && len(b.Stops) == 0
	return !hasFreeSlot
}

// awaits records the first node's ticket, which may be nil, and reports whether its turn is worth waiting for.
func (f *firstOffer) awaits(now time.Time, t *protocol.Ticket) bool {
	if t == nil || !t.Soon || now.Sub(f.began) >= maxAlone {
		return false
	}
	if f.place == 0 || t.Place < f.place {
		f.place = t.Place
		f.until = now.Add(timing.SoonWait)
	}
	return now.Before(f.until)
}

// whomToAsk returns the nodes for the next offer of task k. It returns none while the job awaits its first ticket.
func (a *auction) whomToAsk(now time.Time, k protocol.Key, eligible []Node) []Node {
	f := &a.first
	if _, hasTicket := a.tickets.at[f.node]; hasTicket && f.isPending() {
		one := a.selector.candidates(now, k, selectSorted(eligible, []peer.ID{f.node}))
		if len(one) > 0 || now.Before(f.until) {
			return one
		}
	}

	isFirst := f.node == "" && !f.over
	if isFirst && len(eligible) > 1 && a.isUntriedCall(k) {
		if one := a.selector.firstChoice(now, k, eligible); len(one) > 0 {
			f.node = one[0].ID
			f.began = now
			return one
		}
	}
	f.over = true
	return a.selector.candidates(now, k, eligible)
}

// isUntriedCall reports whether k is the task of a plain call, and has no failed run.
func (a *auction) isUntriedCall(k protocol.Key) bool {
	return k.Stage == 0 && isPlainCall(a.plan.Manifest) && len(a.plan.Ledger.facts.failedTasks()) == 0
}

// firstChoice returns the one node to ask first about task k, or none if all candidates are distant.
func (sel *selector) firstChoice(now time.Time, k protocol.Key, capable []Node) []Node {
	if self := sel.candidates(now, k, selectSorted(capable, []peer.ID{sel.self})); len(self) > 0 {
		return self
	}
	for _, n := range sel.candidates(now, k, capable) {
		if n.Trip < distantTrip && !n.Guest {
			return []Node{n}
		}
	}
	return nil
}
