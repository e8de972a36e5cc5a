package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// A paused node has given its processor back to its owner. Unlike a draining node, it still stores
// copies and coordinates jobs, and a job that needs it is accepted and waits.

// PauseRefusal is the reason that a paused node gives for refusing work.
const PauseRefusal = "it is paused"

// Pause makes the worker refuse new tasks and calls, return its queued tasks, and stop and return its
// running ones. At-most-once tasks keep running, because no node may start them again. For
// replicas, see evictReplicas.
func (w *Worker) Pause() []Effect {
	w.paused = true
	return w.vacate(func(x *workItem) bool { return !x.needs.Pinned && !x.isReplica() })
}

// Resume makes a paused worker accept tasks and calls again.
func (w *Worker) Resume(now time.Time) []Effect {
	w.paused, w.waitlist.gathered = false, false
	return w.fill(now)
}

// pausedFor returns the paused nodes that could otherwise run a task with these needs.
func pausedFor(nodes []Node, needs protocol.Needs) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !n.Paused || n.Can(needs) != "" })
}

// whyPaused explains that a stage waits for one of the nodes to resume. It returns "" if none of the
// paused ones could run it.
func whyPaused(nodes []Node, m *protocol.Manifest, stage int) string {
	paused := pausedFor(nodes, NeedsOf(m, stage))
	if len(paused) == 0 {
		return ""
	}
	return fmt.Sprintf("stage %q waits for a node to resume: %s", m.Stages[stage].Name, Reasons(paused, func(*Node) string { return PauseRefusal }))
}
