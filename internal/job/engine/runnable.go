package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// capableWait is how long a coordinator waits for members that have just started to report their
// capabilities, before it concludes that none can run a job.
const capableWait = time.Second

// Runnable fails with api.ErrNoCapableNode unless a live node, in any region, can run each stage.
// If the job waits for nodes, one that is known but absent or paused suffices.
// A verified job needs its quorum of such nodes in this region, and a job with ranks one for each rank.
func (e *Engine) Runnable(ctx context.Context, m *protocol.Manifest) error {
	return e.committer.runnable(ctx, m)
}

func (cm *committer) runnable(ctx context.Context, m *protocol.Manifest) error {
	for deadline := time.Now().Add(capableWait); ; {
		nodes := cm.Cluster.Nodes()
		cm.Cluster.DiscoverLater(nodes)
		if m.Policy.WaitForNode {
			nodes = append(nodes, cm.Cluster.Absent()...)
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
			return cm.runnableRemotely(ctx, m, nodes, blocked)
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

// runnableRemotely fails unless other regions can run the stages that no local node can.
func (cm *committer) runnableRemotely(ctx context.Context, m *protocol.Manifest, local []scheduler.Node, stages []int) error {
	for _, stage := range stages {
		needs := scheduler.NeedsOf(m, stage)
		if len(m.Stages[stage].Steps) == 0 || len(cm.requestLoans(ctx, protocol.Lend{Needs: needs, Slots: 1})) == 0 {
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
