package localtest

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/protocol"
)

// StoreFileSet stores the set's blocks. Releasing the set forgets its root.
func (n *Node) StoreFileSet(ctx context.Context, r io.Reader) (protocol.CID, func(), error) {
	if err := n.enter(ctx, "StoreFileSet"); err != nil {
		return "", nil, err
	}
	set, err := fileset.Store(ctx, blocks{n}, r)
	return set.CID, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.files, set.CID)
	}, err
}
