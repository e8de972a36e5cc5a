package node

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/wire"
	"github.com/meshnode/meshnode/protocol"
)

// FindCopies says of files of the tree which live nodes hold all of each, and how many are
// to.
func (t *Tree) FindCopies(ctx context.Context, all []FileInfo) error {
	var roots []protocol.CID
	for _, i := range all {
		if i.Kind == KindFile {
			roots = append(roots, i.CID)
		}
	}
	if len(roots) == 0 {
		return nil
	}
	slices.Sort(roots)
	keeping := len(t.n.storingIn(""))
	found := t.n.findHolders(ctx, slices.Compact(roots), t.n.mesh.Alive(), wire.CallWait)
	for i := range all {
		if all[i].Kind == KindFile {
			all[i].Holders = append([]peer.ID{}, found.by[all[i].CID]...) // not nil, if there are none
			all[i].CopiesWanted = min(all[i].Copies, keeping)
		}
	}
	return ctx.Err()
}
