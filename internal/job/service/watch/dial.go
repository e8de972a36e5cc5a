package watch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/job/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

// errNotReady is the cause with which a dial is given up.
var errNotReady = errors.New("it is no longer ready")

// Dial connects to the port of a ready or draining replica. It fails as soon as the replica is neither, or if the
// port refuses. Nothing has been sent to the replica then. The connection outlives ctx.
func (w *Watch) Dial(ctx context.Context, r api.Replica) (*sshclient.Channel, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	answers := func(known api.Replica) bool {
		isSame := known.Job == r.Job && known.Task == r.Task && known.Node == r.Node
		return isSame && (known.State == protocol.ReplicaReady || known.State == protocol.ReplicaDraining)
	}
	defer lifetime.Start(ctx, func(ctx context.Context) {
		for {
			view, changed := w.View()
			if !slices.ContainsFunc(view.Replicas, answers) || !lifetime.Await(ctx, changed) {
				cancel(errNotReady)
				return
			}
		}
	})()
	channel, err := w.pool.Dial(ctx, poolKey(r), 0)
	if err == nil {
		return channel, nil
	}
	if errors.Is(context.Cause(ctx), errNotReady) {
		err = errNotReady
	}
	return nil, fmt.Errorf("connecting to replica %s on node %s: %w", r.Task, r.Node, err)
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
