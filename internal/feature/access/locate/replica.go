package locate

import (
	"context"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// Enter is like Open for a task whose node is known, as that of a replica is. It asks no coordinator, and does not
// wait for the task to run. It fails as sshserver.Enter does.
func (f *Finder) Enter(ctx context.Context, node peer.ID, job protocol.CID, k protocol.Key) (io.ReadWriteCloser, error) {
	return f.enter(ctx, api.RunningTask{Job: job, Node: node}, k)
}

// NodeName returns the name of a member of this region, or "".
func (f *Finder) NodeName(id peer.ID) string { return f.nameOf(id) }
