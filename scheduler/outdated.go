package scheduler

import (
	"github.com/meshnode/meshnode/protocol"
)

// A node of an earlier release cannot read a manifest of version protocol.ManifestCoordinated. Submission
// fails while such a node stores data, but it may join later. For such a job it is then neither a
// coordinator nor a worker, and the job's state says what that costs.

// cannotRead reports whether a node's release is too old for the job.
func (cl *cluster) cannotRead(n *Node) bool { return n.Outdated && cl.plan.Manifest.Coordinated() }

// describeOutdated adds the storing nodes that cannot read an open job to its state, and lowers the
// copies if too few others are left.
func (cl *cluster) describeOutdated(st *protocol.JobState) {
	for _, n := range cl.live {
		if n.stores() && cl.cannotRead(&n) && len(st.Outdated) < protocol.MaxSources {
			st.Outdated = append(st.Outdated, n.ID)
		}
	}
	if len(st.Outdated) > 0 {
		st.Copies = min(st.Copies, len(cl.storing))
	}
}
