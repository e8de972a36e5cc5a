package node

import (
	"context"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/backup"
)

// BackedUp is the result of a backup. See [api.BackedUp].
type BackedUp = api.BackedUp

// Backup copies the node to a directory while it goes on working. The copy has everything that the node had
// acknowledged before the call, including its private keys. The directory must be new, empty, or an earlier backup of
// this node, and then only what is new is copied. Otherwise Backup fails with ErrInput. The node collects no garbage
// meanwhile. Progress, which may be nil, receives the blocks that are done.
//
// To restore the node, start it with a copy of the backup as Config.Dir. It is then paused until [Node.Resume].
func (n *Node) Backup(ctx context.Context, dir string, progress Progress) (BackedUp, error) {
	return backup.Source{Node: n.ID(), Dir: n.core.Config.Dir, Store: n.core.Store}.To(ctx, dir, progress)
}
