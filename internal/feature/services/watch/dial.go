package watch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

// Dial connects to the port of a replica. It waits for a silent node until ctx ends, and fails if the port refuses.
// Nothing has been sent to the replica then. The connection outlives ctx.
func (w *Watch) Dial(ctx context.Context, r api.Replica) (*sshclient.Channel, error) {
	channel, err := w.pool.Dial(ctx, poolKey(r), 0)
	if err != nil {
		return nil, fmt.Errorf("connecting to replica %s on node %s: %w", r.Task, r.Node, err)
	}
	return channel, nil
}

// poolKey identifies a replica in the pool. It includes the node, because two may run the same task.
func poolKey(r api.Replica) api.TaskRef {
	return api.TaskRef{Job: r.Job.String(), Task: r.Task + "@" + r.Node.String()}
}

// enter opens a stream to the replica with a poolKey.
func (w *Watch) enter(ctx context.Context, ref api.TaskRef) (io.ReadWriteCloser, error) {
	task, nodeID, _ := strings.Cut(ref.Task, "@")
	var k protocol.Key
	_, badTask := fmt.Sscanf(task, "%d/%d", &k.Stage, &k.Index)
	job, badJob := protocol.ParseCID(ref.Job)
	node, badNode := peer.Decode(nodeID)
	if err := errors.Join(badTask, badJob, badNode); err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return w.watcher.Finder.Enter(ctx, node, job, k)
}
