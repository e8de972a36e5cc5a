package scheduler

import (
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// Lacks returns what the nodes that [Reasons] lists lack for the given stages of a job, or for all of its
// stages if none is given.
func Lacks(nodes []Node, m *protocol.Manifest, stages ...int) (lacks []protocol.Lack) {
	for _, n := range nodes[:min(len(nodes), maxReasons)] {
		for stage := range m.Stages {
			if len(stages) > 0 && !slices.Contains(stages, stage) {
				continue
			}
			if lack, _ := n.obstacle(NeedsOf(m, stage)); lack != "" {
				lacks = appendNew(lacks, lack)
				break
			}
		}
	}
	return lacks
}

// failedBy returns the effect that fails the job because of a failed run of task k.
func (p *Plan) failedBy(k protocol.Key, f *protocol.Fact) Conclude {
	end := Conclude{Job: p.Job, Text: p.failureMessage(k, f), Cause: f.Run.Cause}
	if end.Cause == protocol.CauseExit {
		end.ExitStatus = f.Run.Code
	}
	return end
}
