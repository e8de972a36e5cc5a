package member

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// FullReason is the reason for a node that has no room, if nothing more is known.
const FullReason = "it is full"

// Assess says whether the node can run a task with these needs now, and why not. Every answer to "who can run
// this?" comes from here. A lasting obstacle hides one that passes, so an offline or busy node could run the task.
//
// A client that compared the needs with its list of peers would miss a rule, such as the network, a role or
// a region. Clients therefore ask their node.
func (n *Node) Assess(needs protocol.Needs) protocol.Candidate {
	obstacle, reason := n.lastingObstacle(needs)
	if obstacle == "" {
		obstacle, reason = n.passingObstacle()
	}
	return protocol.Candidate{Node: n.ID, Obstacle: obstacle, Reason: reason}
}

// lastingObstacle returns what waiting would not change.
func (n *Node) lastingObstacle(needs protocol.Needs) (protocol.Obstacle, string) {
	serving := *n
	serving.Draining = false

	local, unsealed := serving, needs
	local.Guest = false
	if needs.Recipients != nil {
		unsealed.Recipients = []peer.ID{n.ID}
	}
	lack, why := local.obstacle(unsealed)
	dependsOnReport := lack != protocol.LackName && lack != protocol.LackWorkRole
	switch isUnknown := why != "" && dependsOnReport && n.Has.Cores == 0; {
	case isUnknown && n.Offline:
		return protocol.ObstacleUnknown, "it is offline, and its capabilities are unknown"
	case isUnknown:
		return protocol.ObstacleUnknown, "it has not reported its capabilities yet"
	case why != "":
		return protocol.ObstacleUnable, why
	}

	if why := serving.Can(unsealed); why != "" {
		return protocol.ObstacleRegion, why
	}
	if n.Guest && (needs.Ranks > 0 || needs.Pinned) {
		return protocol.ObstacleRegion, "it is in another region, and ranks and tasks that start at most once stay in their own"
	}
	if why := serving.Can(needs); why != "" {
		return protocol.ObstacleSealed, why
	}
	return "", ""
}

// passingObstacle returns what keeps a capable node from starting any task now.
func (n *Node) passingObstacle() (protocol.Obstacle, string) {
	switch {
	case n.Offline:
		return protocol.ObstacleOffline, "it is offline"
	case n.Draining:
		return protocol.ObstacleOffline, DrainRefusal
	case n.Paused:
		return protocol.ObstacleBusy, PauseRefusal
	case n.Slots > 0 && n.Load >= n.Slots:
		return protocol.ObstacleBusy, FullReason
	}
	return "", ""
}
