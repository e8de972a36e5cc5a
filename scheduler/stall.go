package scheduler

import (
	"cmp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Stall returns the stage of the job's next task, and what the capable nodes have answered. Node.Assess explains the
// other nodes. It returns nil unless this is the active coordinator, and a task is ready.
func (s *Steward) Stall() *protocol.Stall {
	if !s.role.acting || s.plan.Ended() != nil {
		return nil
	}
	next := s.assigner.free(1, s.plan.closed)
	if len(next) == 0 { // it may be queued on a node
		next = s.plan.Ready(1, s.plan.closed)
	}
	if len(next) == 0 {
		return nil
	}

	stall := &protocol.Stall{Stage: next[0].Stage}
	needs := NeedsOf(s.plan.Manifest, stall.Stage)
	for _, n := range s.cluster.live {
		if c := s.declined(&n, needs, next[0], s.claims.on(n.ID)); c.Reason != "" && len(stall.Declined) < protocol.MaxDeclined {
			c.Reason = protocol.Cut(c.Reason, protocol.MaxName)
			stall.Declined = append(stall.Declined, c)
		}
	}
	return stall
}

// declined returns what the coordinator alone knows about why a node does not run the next task. Held counts the
// node's claims. The result has no reason if the coordinator knows none.
func (s *Steward) declined(n *Node, needs protocol.Needs, next protocol.Key, held int) protocol.Candidate {
	if c := n.Assess(needs); c.Obstacle == protocol.ObstacleSealed {
		return c
	}
	if n.Can(needs) != "" || n.Paused {
		return protocol.Candidate{}
	}
	if why := s.whyExcluded(n, next); why != "" {
		return protocol.Candidate{Node: n.ID, Obstacle: protocol.ObstacleUnable, Reason: why}
	}
	why := s.placer.whyDeclined(n.ID)
	if why == "" && held > 0 {
		why = "it already holds a task of this job"
	}
	if why == "" && s.retries.rule(next).Tried[n.ID] {
		why = "the task has failed there, and prefers another node"
	}
	return protocol.Candidate{Node: n.ID, Obstacle: protocol.ObstacleBusy, Reason: why}
}

// whyExcluded returns why a node that meets the needs of a task is not asked for it, or "".
func (s *Steward) whyExcluded(n *Node, k protocol.Key) string {
	switch {
	case s.plan.votes.distrusted[n.ID]:
		return distrustedReason
	case slices.Contains(s.plan.votes.voters[k], n.ID):
		return "it has run the task, and another node must verify its result"
	case s.once.isBound(k) && s.once.chosen(k).ID != n.ID:
		return "the task starts at most once, and is bound to another node"
	}
	return ""
}

const (
	distrustedReason = "other nodes disagree with its results"
	portTakenReason  = "another replica has the port"
)

func (a *auction) whyDeclined(node peer.ID) string {
	why := cmp.Or(a.backoffs.refused[node], a.space.reason(node), a.retries.reason(node))
	if _, hasTicket := a.tickets.at[node]; why == "" && hasTicket {
		return a.tickets.reason(node)
	}
	return why
}

func (p *chosenPlacer) whyDeclined(node peer.ID) string { return p.auction.whyDeclined(node) }

func (p *spreader) whyDeclined(node peer.ID) string {
	if slices.Contains(p.portTaken, node) {
		return portTakenReason
	}
	return p.auction.whyDeclined(node)
}

func (g *gang) whyDeclined(node peer.ID) string {
	switch t, hasTicket := g.places.at[node]; {
	case g.leftOut[node] != "":
		return "it cannot reach node " + g.leftOut[node].String() + " (check the network between them)"
	case !hasTicket:
		return g.auction.whyDeclined(node)
	case t.Ready:
		return "it has room, and waits for the job's other nodes"
	case t.Blocked:
		return blockedReason
	}
	return g.places.reason(node)
}
