package submit

import (
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// checkAccess rejects the options that contradict a job's port, shell or shares.
func checkAccess(s *api.JobSpec) error {
	if err := rights.Check(s.Access); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	var why string
	switch {
	case !rights.IsUsed(s.Access):
		return nil
	case s.Policy.Speculate || s.Policy.Memo:
		why = "a job with a port, a shell or --share cannot be combined with --speculate or --memo"
	case s.Access.Shell && (s.Policy.Tries > 1 || len(s.After) > 0):
		why = "a shell starts at most once, so it cannot be combined with --retries or --after"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", api.ErrInput, why)
}

// applyAccess states what a job's access implies in fields that coordinators of earlier releases obey.
func applyAccess(m *protocol.Manifest) {
	if !rights.IsUsed(m.Access) {
		return
	}
	if !slices.Contains(m.Require.Labels, protocol.LabelAccess) {
		m.Require.Labels = slices.Concat(m.Require.Labels, []string{protocol.LabelAccess})
	}
	m.Policy.NoBackups = true
	if m.Access.Shell {
		m.Policy.Once = true
	}
}

// preferFree returns the capable nodes that could start a task now, or else all nodes. Only a
// coordinator of an earlier release binds a shell to one of them.
func (s *Service) preferFree(nodes []scheduler.Node, needs protocol.Needs, whyNot func(*scheduler.Node) string) []scheduler.Node {
	used := map[peer.ID]protocol.Usage{}
	for _, m := range s.Cluster.Members() {
		used[m.ID] = s.Cluster.UsageOf(m)
	}
	var free []scheduler.Node
	for _, n := range nodes {
		hasRoom := !n.Paused && n.Load < n.Slots && n.Fits(needs, used[n.ID]) > 0
		if hasRoom && whyNot(&n) == "" {
			free = append(free, n)
		}
	}
	if len(free) == 0 {
		return nodes
	}
	return free
}
