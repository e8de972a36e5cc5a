package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

// Without a network namespace, a server that ignores $PORT can run only once on a node, so its update must stop the
// old replica first. A broken update may fail in the same way, and must not do that. A trial tells the two apart: the
// predecessor, which is known to work, starts a second replica on that node. If that fails too, the port is fixed,
// and the update treats it as room that it lacks; see rollout.
//
// No node reads the server's error, because servers word it in many ways. The trial shows only that the
// port is fixed, so an update that starts and then fails can still stop the last replica. So can two
// versions that both fail to start for another reason.

// portUse is what the replicas of a service have shown on nodes whose ports they share. It only increases.
type portUse int

const (
	portUnknown  portUse = iota
	portFixed            // one has failed to start beside a ready one, or beside a predecessor with a fixed port
	portFlexible         // two were ready on one node
)

const fixedPortHint = "a second replica on a node does not start, so make the server listen on $PORT, or add nodes"

const takenPortHint = "the old version may hold its port, and is stopped first if a trial confirms that"

// suspectsPort reports whether a replica has failed to start beside a predecessor, perhaps because of its port.
func (sv *supervisor) suspectsPort(now time.Time) bool {
	hasClashed := func(p *predecessor) bool { return p.clash != "" && !p.state.FlexiblePort }
	return sv.port == portUnknown && slices.ContainsFunc(sv.rollout.open(now), hasClashed)
}

// sharesPorts reports whether the replicas on a node use the ports of its machine.
func (sv *supervisor) sharesPorts(node peer.ID) bool {
	n, alive := member.Find(sv.auction.cluster.live, node)
	hasNamespaces := slices.Contains(n.Has.Labels, protocol.LabelRankNetwork) || slices.Contains(n.Has.Labels, protocol.LabelImages)
	isolates := n.Has.Sandbox && hasNamespaces && !sv.plan.Manifest.Require.Network
	return alive && !isolates
}

// readyPerNode counts the ready replicas that stay on each node.
func (c *census) readyPerNode() map[peer.ID]int {
	counts := map[peer.ID]int{}
	for _, r := range c.staying {
		if r.ready {
			counts[r.node]++
		}
	}
	return counts
}

// The exit statuses of a shell that could not run a program.
const (
	statusNotExecutable = 126
	statusNotFound      = 127
)

// mayLackPort reports whether a taken port could explain the end of a replica.
func mayLackPort(exit *protocol.Failure) bool {
	switch exit.Kind {
	case protocol.FailExit:
		return exit.Code != statusNotExecutable && exit.Code != statusNotFound
	case protocol.FailLoad, protocol.FailMemory, protocol.FailHost, protocol.FailInput:
		return false
	}
	return true
}

// noteFailedStart records beside which versions a replica has exited before it was ready, perhaps for lack of its port.
func (sv *supervisor) noteFailedStart(now time.Time, node peer.ID, exit *protocol.Failure) {
	if !sv.sharesPorts(node) || !mayLackPort(exit) {
		return
	}
	for _, p := range sv.rollout.open(now) {
		if slices.Contains(p.nodes, node) {
			p.clash = node
		}
	}
	if c := sv.census(now); c.readyPerNode()[node] > 0 {
		sv.noteFixedPort(now)
	}
}

// learnPortUse draws conclusions from the ready replicas, and from the trials of predecessors.
func (sv *supervisor) learnPortUse(now time.Time, c *census) {
	for node, ready := range c.readyPerNode() {
		if ready > 1 && sv.sharesPorts(node) {
			sv.port = portFlexible
		}
	}
	for _, p := range sv.rollout.open(now) {
		if p.clash != "" && p.state.FixedPort {
			sv.noteFixedPort(now)
		}
	}
}

func (sv *supervisor) noteFixedPort(now time.Time) {
	if sv.port != portUnknown {
		return
	}
	sv.port = portFixed
	if len(sv.rollout.open(now)) > 0 { // in a crash loop, it would get no room
		sv.restarts.forgive()
	}
}

// trialNode returns the node on which the successor needs a trial, or "". A trial never delays a wanted replica.
func (sv *supervisor) trialNode(now time.Time, c *census, target int) peer.ID {
	if sv.port != portUnknown || !sv.succession.isActive(now) || c.ready != target {
		return ""
	}
	if node := sv.succession.Trial; c.readyPerNode()[node] > 0 && sv.sharesPorts(node) {
		return node
	}
	return ""
}

// takenPorts returns the nodes on which an update with a fixed port cannot start, because some version runs there.
func (sv *supervisor) takenPorts(now time.Time) []peer.ID {
	open := sv.rollout.open(now)
	if sv.port != portFixed || len(open) == 0 {
		return nil
	}
	nodes := slices.Clone(sv.claims.holders())
	for _, p := range open {
		nodes = append(nodes, p.nodes...)
	}
	return slices.DeleteFunc(nodes, func(node peer.ID) bool { return !sv.sharesPorts(node) })
}
