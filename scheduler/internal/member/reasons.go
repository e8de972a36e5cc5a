package member

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// DrainRefusal is the reason that a draining node gives for refusing work.
const DrainRefusal = "it is being drained"

// PauseRefusal is the reason that a paused node gives for refusing work.
const PauseRefusal = "it is paused"

// PausedFor returns the paused nodes that could otherwise run a task with these needs.
func PausedFor(nodes []Node, needs protocol.Needs) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !n.Paused || n.Can(needs) != "" })
}

// WhyPaused explains that a stage waits for one of the nodes to resume. It returns "" if none of the
// paused ones could run it.
func WhyPaused(nodes []Node, m *protocol.Manifest, stage int) string {
	paused := PausedFor(nodes, NeedsOf(m, stage))
	if len(paused) == 0 {
		return ""
	}
	return fmt.Sprintf("%s waits for a node to resume: %s", StageSubject(m, stage), Reasons(paused, func(*Node) string { return PauseRefusal }))
}

// maxReasons is the number of nodes that Reasons lists.
const maxReasons = 3

// Reasons lists a few nodes, each with the reason that it cannot run a task. If it must leave nodes out, it
// begins with those that repeat a reason.
func Reasons(nodes []Node, why func(*Node) string) string {
	if len(nodes) == 0 {
		return "no live node is known"
	}
	var parts []string
	listed := map[string]bool{}
	for i := 0; i < len(nodes) && len(parts) < maxReasons; i++ {
		reason := why(&nodes[i])
		othersSuffice := len(nodes)-i > maxReasons-len(parts)
		if listed[reason] && othersSuffice {
			continue
		}
		listed[reason] = true
		parts = append(parts, fmt.Sprintf("node %s: %s", nodes[i].ID, reason))
	}
	switch more := len(nodes) - maxReasons; {
	case more == 1:
		parts = append(parts, "and 1 more node")
	case more > 1:
		parts = append(parts, fmt.Sprintf("and %d more nodes", more))
	}
	return strings.Join(parts, "; ")
}

// Lacks returns what the nodes that [Reasons] lists lack for the given stages of a job, or for all of its
// stages if none is given. If the job names some of the nodes, only those count.
func Lacks(nodes []Node, m *protocol.Manifest, stages ...int) (lacks []protocol.Lack) {
	named := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !n.isAmong(m.Require.Nodes) })
	if len(named) > 0 {
		nodes = named
	}
	for _, n := range nodes[:min(len(nodes), maxReasons)] {
		for stage := range m.Stages {
			if len(stages) > 0 && !slices.Contains(stages, stage) {
				continue
			}
			if lack, _ := n.obstacle(NeedsOf(m, stage)); lack != "" {
				lacks = lists.AppendNew(lacks, lack)
				break
			}
		}
	}
	return lacks
}
