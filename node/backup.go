package node

import (
	"context"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/feature/backup"
)

// BackedUp is the result of a backup. See [api.BackedUp].
type BackedUp = api.BackedUp

// Backup copies the node to a directory while it goes on working. The copy has everything that the node had
// acknowledged before the call, including its private keys, and your own files in Config.Dir. The directory must be new,
// empty, or an earlier backup of this node, and then only what is new is copied. Otherwise Backup fails with ErrInput.
// Progress, which may be nil, receives the blocks that are done.
//
// The program runs itself again as a child process, which writes the files and never reaches main. If the disk hangs, Backup
// thus still returns when ctx is done or the node stops. The node then also collects garbage again, so the copy may lack what
// was deleted during the call.
//
// To restore the node, start it with a copy of the backup as Config.Dir. It is then paused until [Node.Resume].
func (n *Node) Backup(ctx context.Context, dir string, progress Progress) (BackedUp, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(n.core.Group.Context(), func() { cancel(n.core.Group.Err()) })()
	return n.backupSource().To(ctx, dir, progress)
}

func (n *Node) backupSource() backup.Source {
	source := backup.Source{Node: n.ID(), Dir: n.core.Config.Dir, Store: n.core.Store, Stall: backup.DefaultStall}
	if found, err := n.core.Secrets.Lookup([]string{datadir.PassphraseSecret}); err == nil { // most disks need none
		source.Passphrase = found[0].Value
	}
	return source
}
