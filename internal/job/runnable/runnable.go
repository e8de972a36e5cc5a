// Package runnable checks that some nodes can run a job, before it is accepted. It keeps no state.
package runnable

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/net/cluster"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// capableWait is how long a coordinator waits for members that have just started to report their
// capabilities, before it concludes that none can run a job.
const capableWait = time.Second

// Lender reports whether another region has a worker that meets some needs.
type Lender func(protocol.Needs) bool

// Check fails with api.ErrNoCapableNode unless a live node, in any region, can run each stage.
// If the job waits for nodes, one that is known but absent or paused suffices.
// A verified job needs its quorum of such nodes in this region, and a job with ranks one for each rank.
func Check(ctx context.Context, c *cluster.Cluster, m *protocol.Manifest, lends Lender) error {
	for deadline := time.Now().Add(capableWait); ; {
		nodes := c.Nodes()
		c.DiscoverLater(nodes)
		if m.Policy.WaitForNode {
			nodes = append(nodes, c.Absent()...)
		}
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
			return checkRemotely(m, nodes, blocked, lends)
		}
		if !lifetime.Sleep(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// unable returns the nodes that cannot run a task of a job.
func unable(m *protocol.Manifest, nodes []scheduler.Node, needs protocol.Needs) []scheduler.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n scheduler.Node) bool {
		return n.Can(needs) == "" || m.Policy.WaitForNode && n.CanLater(needs)
	})
}

// errTooFewNodes reports that too few nodes can run a stage of a job that is verified or has ranks.
func errTooFewNodes(m *protocol.Manifest, nodes []scheduler.Node, stage int) error {
	needs := scheduler.NeedsOf(m, stage)
	others, why := unable(m, nodes, needs), "start more nodes"
	if len(others) > 0 {
		why = scheduler.Reasons(others, func(n *scheduler.Node) string { return n.Can(needs) })
	}
	detail := fmt.Sprintf("stage %q needs %d different nodes to verify its results, but only %d can run it: %s",
		m.Stages[stage].Name, m.Policy.Quorum(), len(nodes)-len(others), why)
	if needs.Ranks > 0 {
		detail = fmt.Sprintf("the script needs %d nodes at once, but only %d can run it: %s", needs.Ranks, len(nodes)-len(others), why)
	}
	return protocol.WithLacks(cause.WithDetail(api.ErrNoCapableNode, detail), scheduler.Lacks(others, m, stage)...)
}

// checkRemotely fails unless other regions can run the stages that no local node can.
func checkRemotely(m *protocol.Manifest, local []scheduler.Node, stages []int, lends Lender) error {
	for _, stage := range stages {
		needs := scheduler.NeedsOf(m, stage)
		if len(m.Stages[stage].Steps) == 0 || !lends(needs) {
			why := scheduler.Reasons(local, func(n *scheduler.Node) string { return n.Can(needs) })
			if largest := scheduler.LargestOffer(local, needs); largest != "" {
				why += "; " + largest
			}
			err := cause.WithDetail(api.ErrNoCapableNode, fmt.Sprintf("stage %q: %s", m.Stages[stage].Name, why))
			return protocol.WithLacks(err, scheduler.Lacks(local, m, stage)...)
		}
	}
	return nil
}
