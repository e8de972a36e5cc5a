// Package candidate applies scheduler.Node.Assess to lists of members. Its functions are pure.
package candidate

import (
	"cmp"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Member is a member as users see it, and as the scheduler does.
type Member struct {
	Peer api.Peer
	Node scheduler.Node
}

// Answer says for each member whether it can run the command that a query describes.
func Answer(members []Member, q api.CandidateQuery) []api.PeerCandidate {
	command := protocol.Stage{Steps: []protocol.Program{{Kind: protocol.Exec}}}
	needs := scheduler.NeedsOf(&protocol.Manifest{Require: q.Require.WithMountLabel(), Ranks: q.Ranks, Stages: []protocol.Stage{command}}, 0)

	answer := []api.PeerCandidate{}
	for _, m := range members {
		if q.OwnRegion && m.Node.Guest {
			continue
		}
		if m.Node.Offline && m.Node.Has.Cores > 0 && !m.Node.NoWork {
			m.Peer.Kinds = m.Node.Has.Kinds
			m.Peer.Slots = m.Node.Has.Cores
			m.Peer.Memory = m.Node.Has.Memory
		}
		c := m.Node.Assess(needs)
		answer = append(answer, api.PeerCandidate{Peer: m.Peer, Obstacle: c.Obstacle, Reason: c.Reason})
	}
	return answer
}

// FromPeers returns the members of a node's list, as far as the list describes them.
func FromPeers(peers []api.Peer) []Member {
	self := slices.IndexFunc(peers, func(p api.Peer) bool { return p.Self })
	members := make([]Member, len(peers))
	for i, p := range peers {
		members[i] = Member{Peer: p, Node: NodeOf(p)}
		members[i].Node.Guest = self >= 0 && p.Region != peers[self].Region
	}
	return members
}

// NodeOf returns a peer as the scheduler sees it.
func NodeOf(p api.Peer) scheduler.Node {
	n := scheduler.Node{ID: p.ID, Slots: p.Slots, Load: p.Running + p.Queued, Offline: !p.Live(), Draining: p.Draining, Paused: p.Paused}
	n.NoWork = p.Live() && p.Slots == 0 && !p.Paused
	n.Has = protocol.Needs{
		Name: p.Name, Kinds: p.Kinds, Funcs: p.Funcs, Memory: p.Memory, Sandbox: p.Sandbox, Network: p.SandboxNetwork,
		Labels: slices.Concat(p.Labels, p.Platform, p.Capabilities),
	}
	if hasReported := len(p.Kinds) > 0 || p.Self; hasReported {
		n.Has.Cores = p.Slots
	}
	for _, g := range p.GPUs {
		n.Has.GPUs = append(n.Has.GPUs, protocol.GPU{ID: g.ID, Memory: g.Memory})
	}
	for _, a := range p.Resources {
		n.Has.Resources = append(n.Has.Resources, protocol.Amount{Name: a.Name, N: a.Total})
	}
	return n
}

// ForJob says for each member why it does not run the next task of a job that belongs to a region. What the job's
// coordinator has heard from a node is newer than that node's load report.
func ForJob(members []Member, m *protocol.Manifest, region string, stall protocol.Stall) []protocol.Candidate {
	needs := scheduler.NeedsOf(m, stall.Stage)
	onlyCombines := len(m.Stages[stall.Stage].Steps) == 0

	var answer []protocol.Candidate
	for _, member := range members {
		n := member.Node
		if region != "" {
			n.Guest = member.Peer.Region != region
		}
		c := n.Assess(needs)
		declined := slices.IndexFunc(stall.Declined, func(d protocol.Candidate) bool { return d.Node == n.ID })
		switch {
		case n.Guest && onlyCombines:
			c.Obstacle = protocol.ObstacleRegion
			c.Reason = "it is in another region, and results are combined in the job's own"
		case declined >= 0:
			c = stall.Declined[declined]
		}
		answer = append(answer, c)
	}
	return answer
}

// Lendable returns enough capable nodes for another region's request, those with the most free slots first.
func Lendable(nodes []scheduler.Node, q *protocol.Lend) []protocol.Lent {
	var out []protocol.Lent
	for _, n := range nodes {
		isWanted := n.Load < n.Slots || q.Busy && n.Slots > 0
		if isWanted && n.Can(q.Needs) == "" && !slices.Contains(q.Except, n.ID) {
			out = append(out, protocol.Lent{Peer: n.ID, Boot: n.Boot, Slots: n.Slots, Load: n.Load, Has: n.Has.Fitted()})
		}
	}
	slices.SortFunc(out, func(a, b protocol.Lent) int {
		return cmp.Or(cmp.Compare(b.Slots-b.Load, a.Slots-a.Load), cmp.Compare(a.Peer, b.Peer))
	})
	slots := q.Slots
	for i, w := range out {
		if slots <= 0 || i == protocol.MaxLent {
			return out[:i]
		}
		slots -= max(1, w.Slots-w.Load)
	}
	return out
}
