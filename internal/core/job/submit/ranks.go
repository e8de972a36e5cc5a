package submit

import (
	"fmt"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// checkRanks rejects the options that contradict a script on several nodes.
func checkRanks(s *api.JobSpec) error {
	isOneCommand := len(s.Stages) == 1 && len(s.Stages[0].Steps) == 1 && s.Stages[0].Steps[0].Errands
	var why string
	switch {
	case s.Ranks == protocol.Ranks{}:
		return nil
	case !isOneCommand:
		why = onlyScriptsHaveRanks
	case s.Access.Shell:
		why = "a shell cannot run on several nodes; submit a script with --nodes, and enter it with meshnode ssh --rank"
	case s.Policy.Speculate || s.Policy.Memo:
		why = "--nodes cannot be combined with --speculate or --memo"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", api.ErrInput, why)
}

// applyRanks states what a job's ranks imply. Their labels follow from scheduler.NeedsOf.
func applyRanks(m *protocol.Manifest) {
	if m.Ranks.HostNetwork {
		m.Require.Network = true
	}
}
