package each

import (
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// commandsAtOnce returns how many commands with a requirement an idle member can run at once.
func commandsAtOnce(p api.Peer, r protocol.Require) int {
	n := scheduler.Node{ID: p.ID, Slots: p.Slots}
	n.Has = protocol.Needs{Name: p.Name, Kinds: p.Kinds, Cores: p.Slots, Memory: p.Memory, Labels: slices.Concat(p.Labels, p.Platform)}
	for _, g := range p.GPUs {
		n.Has.GPUs = append(n.Has.GPUs, protocol.GPU{ID: g.ID, Memory: g.Memory})
	}
	for _, a := range p.Resources {
		n.Has.Resources = append(n.Has.Resources, protocol.Amount{Name: a.Name, N: a.Total})
	}
	needs := r.Needs()
	needs.Kinds = []protocol.ProgramKind{protocol.Exec}
	if p.State != api.Alive || n.Can(needs) != "" {
		return 0
	}
	return n.Fits(needs, protocol.Usage{})
}
