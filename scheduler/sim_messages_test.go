package scheduler

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// ping sends heartbeats: this node's claims to the job's coordinators, and to its fellow
// coordinators the fact that it knows the job.
func (n *simNode) ping() {
	if n.plan == nil {
		return
	}
	pings := map[peer.ID]*protocol.Ping{}
	to := func(id peer.ID) *protocol.Ping {
		if pings[id] == nil {
			pings[id] = &protocol.Ping{Boot: n.starts, Clock: n.now().Add(n.lies)}
		}
		return pings[id]
	}
	for _, c := range n.worker.Claims(n.now()) {
		for _, id := range n.coordinator.Stewards() {
			to(id).Claims = []protocol.Claim{c}
		}
	}
	if !n.ended && within(n.coordinator.Stewards(), n.id) && !n.coordinator.Waking(n.now()) && !n.coordinator.Dormant() {
		for _, id := range n.coordinator.Stewards() {
			to(id).Jobs = []protocol.CID{n.s.job}
		}
	}
	for _, id := range n.s.ids {
		if p := pings[id]; p != nil {
			n.s.send(n, id, p)
		}
	}
}

// announce sends a summary of the ledger to the job's coordinators.
func (n *simNode) announce() {
	if n.plan == nil || n.ended {
		return
	}
	for _, id := range n.coordinator.Stewards() {
		if id != n.id {
			n.s.send(n, id, n.plan.Ledger.Announce(within(n.coordinator.Stewards(), n.id), true))
		}
	}
}

func (n *simNode) deliver(from peer.ID, m protocol.Message) {
	s, now := n.s, n.now()
	if p, ping := m.(*protocol.Ping); ping && from != n.id && s.m.Schedule.IsZero() { // see year.compareClocks
		n.clock.Heard(now, from, p.Clock)
	}
	if n.lifeOver() {
		return
	}
	switch m := m.(type) {
	case *protocol.Offer:
		if m.Seat != nil {
			n.know()
		}
		refusal := n.whyFull()
		if n.ended && n.plan != nil && from != n.id {
			s.send(n, from, &protocol.Done{Job: s.job, Facts: n.plan.Ledger.Stated(n.plan.Ended().Kind)})
			refusal = "the job has ended there"
		}
		n.perform(n.worker.Offered(now, from, m, 0, refusal))
		s.seen.reserved(n)
		return
	case *protocol.Seat:
		n.deliverSeat(from, m)
		return
	case *protocol.Ack:
		s.step()
		n.courier.Acked(from, m)
		if n.plan != nil && !n.ended {
			n.perform(n.coordinator.Confirmed(now, from, m.Root))
		}
		return
	case *protocol.Award:
		s.step()
		if len(m.Tasks) > 0 {
			n.know()
		}
		if len(m.Tasks) == 0 || n.begins() {
			own := *m
			own.Tasks = n.mine(m.Tasks)
			n.s.defects.accept(n, own.Tasks, &own.Turn)
			n.perform(n.worker.Awarded(now, from, &own, n.needs))
			n.mutateAward(m)
		}
		return
	case *protocol.Steal:
		n.perform(n.worker.Asked(now, from, m))
		return
	case *protocol.Loot:
		if len(m.Tasks) > 0 {
			n.know()
		}
		if len(m.Tasks) == 0 || n.begins() {
			own := *m
			own.Tasks = n.mine(m.Tasks)
			n.s.defects.accept(n, own.Tasks, &own.Turn)
			n.perform(n.worker.Looted(now, from, &own, n.needs))
		}
		return
	case *protocol.Release:
		n.perform(n.worker.Released(m))
		return
	case *protocol.Done, *protocol.Announce:
		n.know()
	}
	if n.plan == nil {
		return
	}
	switch m := m.(type) {
	case *protocol.Bid:
		if !n.ended {
			n.perform(n.coordinator.Bid(now, from, m))
		}
	case *protocol.Ping:
		n.pinged(now, from, m)
	case *protocol.Return:
		if !n.ended {
			n.perform(n.coordinator.Returned(now, from, m))
		}
	case *protocol.Stolen:
		n.coordinator.Stolen(now, from, m)
	case *protocol.Done:
		s.step()
		n.add(m.Receipts, m.Facts)
		s.outcomes.heard(n, from)
		n.correct(from, m)
		s.seen.arrived(s, n, from, m)
		if m.Number > 0 && len(n.disk.late) == 0 {
			s.outcomes.acknowledges(n)
			s.send(n, from, &protocol.Ack{Job: m.Job, Numbers: []uint64{m.Number}, Root: n.confirm()})
		}
	case *protocol.Announce:
		s.outcomes.heard(n, from)
		for _, d := range n.plan.Ledger.LackedBy(m) {
			s.send(n, from, d)
		}
		switch {
		case !m.Reply:
		case s.lab != nil && n.coordinator.Ending().Diverged():
			n.perform(n.coordinator.Ending().Announce(from, true, false))
		case n.plan.Ledger.Lacks(m):
			s.send(n, from, n.plan.Ledger.Announce(true, false))
		}
	}
}

// begins reports whether the job's tasks may start here, as far as this node knows.
func (n *simNode) begins() bool {
	return !n.ended && (n.plan == nil || n.plan.Ledger.Fact(protocol.Stopped) == nil)
}

func (n *simNode) pinged(now time.Time, from peer.ID, p *protocol.Ping) {
	if len(p.Jobs) > 0 {
		n.coordinator.Fellow(now, from)
	}
	if n.ended {
		return
	}
	var held protocol.Claim
	if len(p.Claims) > 0 {
		held = p.Claims[0]
	}
	n.perform(n.coordinator.Pinged(now, from, p.Boot, held.Tasks, held.Running))
	n.perform(n.coordinator.PingedReplicas(now, from, held.Replicas))
	n.perform(n.coordinator.PingedRuns(now, from, &held))
}
