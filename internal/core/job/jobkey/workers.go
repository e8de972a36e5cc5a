package jobkey

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// maxProbed bounds the members of other regions that are asked for their capabilities at once, because each costs a
// connection.
const maxProbed = 64

// MayBorrow reports whether the workers of other regions can run a job by themselves.
func MayBorrow(m *protocol.Manifest) bool {
	return m.Ranks.Nodes == 0 && !m.Policy.Once && !m.Policy.Verifies()
}

// isWorker reports whether a node meets the requirements of a job with secrets, and can or could decrypt them. It
// ignores what the node does at the moment. A stage that only combines results has no requirements, and does not count.
func isWorker(n *scheduler.Node, m *protocol.Manifest) bool {
	withKey := *n
	withKey.LacksKey = false
	for stage := range m.Stages {
		needs := scheduler.NeedsOf(m, stage)
		if len(m.Stages[stage].Steps) > 0 && needs.Recipients != nil && withKey.Assess(needs).Obstacle.Passes() {
			return true
		}
	}
	return false
}

// RemoteNodes returns the members of the other regions that respond, as guests. It includes those that are offline.
func RemoteNodes(ctx context.Context, c *cluster.Cluster) []scheduler.Node {
	regions := c.Regions()
	found := make([][]view.Member, len(regions))
	fetching, cancel := context.WithTimeout(ctx, rpc.CallWait)
	defer cancel()
	fanout.Each(len(regions), regions, func(i int, r region.Info) {
		if !r.Own {
			found[i], _ = c.FetchRegion(fetching, r.Name) // a silent region has no workers to offer
		}
	})
	members := slices.Concat(found...)

	var unknown []peer.ID
	for _, m := range members {
		if n := c.Node(m); m.State == view.StateAlive && n.Has.Cores == 0 && !n.NoWork {
			unknown = append(unknown, m.ID)
		}
	}
	c.Probe(ctx, unknown[:min(len(unknown), maxProbed)], rpc.CallWait)

	nodes := make([]scheduler.Node, len(members))
	for i, m := range members {
		nodes[i] = c.Node(m)
		nodes[i].Guest = true
		nodes[i].Offline = m.State != view.StateAlive
	}
	return nodes
}

// IsLost reports whether a job has tasks left that only removed members could decrypt. A recipient that is offline,
// or unknown to this node, may still return, and so may a node that was passed the key.
func IsLost(c *cluster.Cluster, plan *scheduler.Plan) bool {
	m := plan.Manifest
	mayReturn := func(id peer.ID) bool {
		removed, _ := c.Revoked(id)
		return !removed
	}
	if m.Secrets == nil || m.Secrets.Follows || slices.ContainsFunc(m.Secrets.Recipients, mayReturn) {
		return false
	}
	for stage := range m.Stages {
		if scheduler.NeedsOf(m, stage).Recipients != nil && plan.StageDone(stage) < m.Stages[stage].Tasks {
			return true
		}
	}
	return false
}
