package member

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// NeedsOf returns what a node needs to run the tasks of a stage. The job's requirements apply only
// to stages that run its programs, not to those that only combine results.
func NeedsOf(m *protocol.Manifest, stage int) protocol.Needs {
	var n protocol.Needs
	s := &m.Stages[stage]
	if len(s.Steps) > 0 {
		n = m.Require.Needs()
		n.Pinned = m.Policy.Once
		n.Script = m.Traits().Scripts
		n.Endless = m.Traits().Replicas
	}
	if HasRanks(m, stage) {
		n.Ranks = m.Ranks.Nodes
		n.Labels = lists.AppendNew(slices.Clone(n.Labels), protocol.LabelRanks)
		if !m.Ranks.HostNetwork {
			n.Labels = lists.AppendNew(n.Labels, protocol.LabelRankNetwork)
		}
	}
	if len(s.Programs()) > 0 { // a combiner is a command too
		n.Network = m.Require.Network
	}
	for _, p := range s.Programs() {
		if p.Kind == protocol.Builtin {
			continue // every node has the built-in programs
		}
		kind := p.Kind
		if kind == protocol.Binary {
			kind, n.Labels = protocol.Exec, slices.Concat(n.Labels, p.PlatformLabels())
		}
		n.Kinds = lists.AppendNew(n.Kinds, kind)
		if p.Kind == protocol.Func {
			n.Funcs = lists.AppendNew(n.Funcs, p.Func)
		}
	}
	if m.Secrets != nil && len(n.Kinds) > 0 {
		n.Recipients = m.Secrets.Recipients
		n.KeyFollows = m.Secrets.Follows
	}
	return n
}

// HasRanks reports whether the tasks of a stage run on several nodes at once.
func HasRanks(m *protocol.Manifest, stage int) bool {
	return m.Ranks.Nodes > 0 && len(m.Stages[stage].Steps) > 0
}

// WithMemory returns the nodes that have the given memory, or the largest ones if none has.
func WithMemory(nodes []Node, memory int64) []Node {
	if memory == 0 {
		return nodes
	}
	largest := int64(0)
	for i := range nodes {
		largest = max(largest, nodes[i].Has.Memory)
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Has.Memory < min(memory, largest) })
}

// MemoryCeiling returns the most memory that another run of a stage's task could reserve on any of
// the nodes.
func MemoryCeiling(m *protocol.Manifest, stage int, nodes []Node) int64 {
	needs, most := NeedsOf(m, stage), int64(0)
	for i := range nodes {
		if n := &nodes[i]; n.Has.Memory > most && !n.Offline && n.Can(needs) == "" {
			most = n.Has.Memory
		}
	}
	return most
}
