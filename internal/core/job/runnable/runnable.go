// Package runnable answers which members can run some work, and refuses a job that none could. It keeps no state.
package runnable

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/candidate"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// capableWait is how long a coordinator waits for members that have just started to report their
// capabilities, before it concludes that none can run a job.
const capableWait = time.Second

// Lender reports whether another region has a worker that meets some needs.
type Lender func(protocol.Needs) bool

// Members returns the members of this region, online or not, and unless ownRegion is set those of the others. It
// also returns the regions that did not respond.
func Members(ctx context.Context, c *cluster.Cluster, ownRegion bool) (members []candidate.Member, silent []string) {
	var peers []api.Peer
	if ownRegion {
		peers = c.Peers()
	} else {
		peers, silent = c.AllPeers(ctx)
	}

	known := map[peer.ID]scheduler.Node{}
	for _, n := range slices.Concat(c.Absent(), c.Nodes()) {
		known[n.ID] = n
	}
	members = candidate.FromPeers(peers)
	for i := range members {
		m := &members[i]
		if n, isKnown := known[m.Peer.ID]; isKnown && !m.Node.Guest {
			m.Node = n
		} else if roles := c.Roles(m.Peer.ID); len(roles) > 0 {
			m.Node.NoWork = !slices.Contains(roles, protocol.RoleWork)
		}
	}
	return members, silent
}

// Candidates says for each member whether it can run a command. It fails with api.ErrInput.
func Candidates(ctx context.Context, c *cluster.Cluster, q api.CandidateQuery) (api.Candidates, error) {
	if q.Ranks.Nodes < 0 {
		return api.Candidates{}, fmt.Errorf("%w: the number of nodes for ranks must not be negative", api.ErrInput)
	}
	if !q.Require.Needs().Bounded() {
		return api.Candidates{}, fmt.Errorf("%w: a requirement is out of bounds", api.ErrInput)
	}
	members, silent := Members(ctx, c, q.OwnRegion)
	return api.Candidates{Members: candidate.Answer(members, q), Silent: append([]string{}, silent...)}, ctx.Err()
}

// Check fails with api.ErrNoCapableNode unless a member, in any region, can run each stage. That member may be busy,
// and if the job waits for nodes also offline.
// A verified job needs its quorum of such nodes in this region, and a job with ranks one for each rank.
// Offline members do not count for other jobs, so that a caller can ask for "run it now, or fail".
func Check(ctx context.Context, c *cluster.Cluster, m *protocol.Manifest, lends Lender) error {
	for deadline := time.Now().Add(capableWait); ; {
		nodes := c.Nodes()
		c.DiscoverLater(nodes)
		nodes = append(nodes, c.Absent()...)
		var blocked []int
		for stage := range m.Stages {
			needs := scheduler.NeedsOf(m, stage)
			if len(nodes)-len(unable(m, nodes, needs)) < max(m.Policy.Quorum(), needs.Ranks) {
				blocked = append(blocked, stage)
			}
		}
		if len(blocked) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			if m.Policy.Verifies() || m.Ranks.Nodes > 0 {
				return errTooFewNodes(m, nodes, blocked[0])
			}
			return checkRemotely(ctx, c, m, nodes, blocked, lends)
		}
		if !lifetime.Sleep(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// BesideAncestors fails with api.ErrNoCapableNode if the function that received ctx would wait for ever for a subtask,
// because it and its ancestors hold what that needs on every node that could run it.
func BesideAncestors(ctx context.Context, c *cluster.Cluster, needs protocol.Needs) error {
	held := scope.Of(ctx).Held
	if len(held) == 0 {
		return nil
	}

	var why []string
	for _, n := range slices.Concat(c.Nodes(), c.Absent()) {
		if isUndiscovered := n.Has.Cores == 0 && !n.NoWork && !n.Offline; isUndiscovered {
			return nil
		}
		if !n.CanLater(needs) {
			continue
		}
		lacks := n.LacksBeside(needs, held)
		if lacks == "" {
			return nil
		}
		why = append(why, fmt.Sprintf("the %s of %s", lacks, n.Has.Name))
	}
	if len(why) == 0 { // it has another problem
		return nil
	}
	const advice = "a task that waits lends only its slots, so let the parent require less"
	detail := fmt.Sprintf("a subtask needs %s, which the tasks that wait for it hold; %s", strings.Join(why, " or "), advice)
	return cause.WithDetail(api.ErrNoCapableNode, detail)
}

// unable returns the nodes for which a task of a job would not wait.
func unable(m *protocol.Manifest, nodes []scheduler.Node, needs protocol.Needs) []scheduler.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n scheduler.Node) bool {
		obstacle := n.Assess(needs).Obstacle
		if obstacle == protocol.ObstacleOffline {
			return m.Policy.WaitForNode
		}
		return obstacle.Passes()
	})
}

// reasons lists a few of the nodes, each with the reason that it does not run a task.
func reasons(nodes []scheduler.Node, needs protocol.Needs) string {
	return scheduler.Reasons(nodes, func(n *scheduler.Node) string { return n.Assess(needs).Reason })
}

// lacks returns what a few of the nodes lack for a stage. It prefers workers, because a lab may have many laptops that
// only submit, and they are not meant to run anything.
func lacks(nodes []scheduler.Node, m *protocol.Manifest, stage int) []protocol.Lack {
	var workers, others []scheduler.Node
	for _, n := range nodes {
		if n.NoWork {
			others = append(others, n)
		} else {
			workers = append(workers, n)
		}
	}
	return scheduler.Lacks(slices.Concat(workers, others), m, stage)
}

// errTooFewNodes reports that too few nodes can run a stage of a job that is verified or has ranks.
func errTooFewNodes(m *protocol.Manifest, nodes []scheduler.Node, stage int) error {
	needs := scheduler.NeedsOf(m, stage)
	others, why := unable(m, nodes, needs), "start more nodes"
	if len(others) > 0 {
		why = reasons(others, needs)
	}
	detail := fmt.Sprintf("%s needs %d different nodes to verify its results, but only %d can run it: %s",
		scheduler.StageSubject(m, stage), m.Policy.Quorum(), len(nodes)-len(others), why)
	if needs.Ranks > 0 {
		detail = fmt.Sprintf("the script needs %d nodes at once, but only %d can run it: %s", needs.Ranks, len(nodes)-len(others), why)
	}
	return protocol.WithLacks(cause.WithDetail(api.ErrNoCapableNode, detail), lacks(others, m, stage)...)
}

// checkRemotely fails unless other regions can run the stages that no local node can. A region knows its members
// best, but lends none that is paused or offline, and in an earlier release none that is full.
func checkRemotely(ctx context.Context, c *cluster.Cluster, m *protocol.Manifest, local []scheduler.Node, stages []int, lends Lender) error {
	for _, stage := range stages {
		needs, nodes := scheduler.NeedsOf(m, stage), local
		var silent []string
		if mayLeave := len(m.Stages[stage].Steps) > 0; mayLeave {
			if lends(needs) {
				continue
			}
			var remote []scheduler.Node
			remote, silent = remoteNodes(ctx, c)
			if len(unable(m, remote, needs)) < len(remote) {
				continue
			}
			nodes = slices.Concat(local, remote)
		}

		why := reasons(nodes, needs)
		if len(silent) > 0 {
			why += "; these regions did not respond: " + strings.Join(silent, ", ")
		}
		if largest := scheduler.LargestOffer(nodes, needs); largest != "" {
			why += "; " + largest
		}
		if scheduler.NamesStage(m, stage) {
			why = scheduler.StageSubject(m, stage) + ": " + why
		}
		err := cause.WithDetail(api.ErrNoCapableNode, why)
		return protocol.WithLacks(err, lacks(nodes, m, stage)...)
	}
	return nil
}

// remoteNodes returns the members of other regions, and the regions that did not respond.
func remoteNodes(ctx context.Context, c *cluster.Cluster) (nodes []scheduler.Node, silent []string) {
	if len(c.RegionContacts()) == 0 {
		return nil, nil
	}
	members, silent := Members(ctx, c, false)
	for _, m := range members {
		if m.Node.Guest {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes, silent
}
