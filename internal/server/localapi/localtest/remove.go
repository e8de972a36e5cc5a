package localtest

import (
	"context"
	"fmt"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// RemoveJob refuses the job unless it has ended, and reports one node that did not confirm. The job
// stays known.
func (n *Node) RemoveJob(ctx context.Context, job protocol.CID) (node.RemovedJob, error) {
	if err := n.enter(ctx, "RemoveJob"); err != nil {
		return node.RemovedJob{}, err
	}
	if err := n.known(job); err != nil {
		return node.RemovedJob{}, err
	}
	st := n.Seen[len(n.Seen)-1]
	if !st.State.Ended() {
		return node.RemovedJob{}, fmt.Errorf("%w: it is %s", node.ErrNotFinished, st.State)
	}
	return node.RemovedJob{Job: job, Name: st.Name, Unconfirmed: 1}, nil
}
