package content

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/data/pins"
	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/internal/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// TreeStorage stores the content of the shared tree. It implements meshfs.Content and
// meshfs.Replicas, which document its methods.
type TreeStorage struct{ s *Service }

// TreeStorage returns the storage of the shared tree.
func (s *Service) TreeStorage() TreeStorage { return TreeStorage{s} }

// Open implements meshfs.Content.
func (t TreeStorage) Open(ctx context.Context, root protocol.CID) (*storage.File, error) {
	return t.s.replicas.Open(ctx, root)
}

// Reader implements meshfs.Content.
func (t TreeStorage) Reader(ctx context.Context, roots []protocol.CID, sizes []int64) storage.Getter {
	return t.s.replicas.FilesReader(ctx, roots, sizes)
}

// Explain implements meshfs.Content.
func (TreeStorage) Explain(root protocol.CID, err error) error { return replica.NotFound(root, err) }

// Import implements meshfs.Content.
func (t TreeStorage) Import(ctx context.Context, hold *storage.Hold, path string, progress func(int64)) (storage.Imported, error) {
	return t.s.importAny(ctx, hold, path, progress)
}

// CheckImport implements meshfs.Content.
func (TreeStorage) CheckImport(path string) error {
	if datadir.IsKey(path) {
		return keyError(path)
	}
	return nil
}

// Keepers implements meshfs.Replicas.
func (t TreeStorage) Keepers() []peer.ID { return t.s.cluster.Storing() }

// Holders implements meshfs.Replicas.
func (t TreeStorage) Holders(ctx context.Context, roots []protocol.CID, among []peer.ID) map[protocol.CID][]peer.ID {
	return t.s.replicas.Find(ctx, replica.Query{Roots: roots, Among: among})
}

// Place implements meshfs.Replicas.
func (t TreeStorage) Place(ctx context.Context, roots []protocol.CID, copies int) (int, error) {
	return t.s.replicas.PlacePinned(ctx, roots, copies)
}

// PlaceLater implements meshfs.Replicas.
func (t TreeStorage) PlaceLater(pin pins.Pin, size int64) error {
	if err := t.s.replicas.LeaseForPin(pin.CID); err != nil { // in case this node restarts before there are copies
		return err
	}
	t.s.pending.Add(pin, size, t.s.store.Guard([]protocol.CID{pin.CID}))
	return nil
}

// Pin implements meshfs.Replicas.
func (t TreeStorage) Pin(ctx context.Context, pin pins.Pin) error {
	_, err := t.s.entries.Put(ctx, pin.Name(), pin.Encode())
	t.s.pending.Pinned(pin)
	return err
}

// Unpin implements meshfs.Replicas. It writes a tombstone even if no pin is visible, because the
// nodes that store the pin may be offline.
func (t TreeStorage) Unpin(ctx context.Context, pin pins.Pin) error {
	return t.s.removePin(ctx, pin, true)
}
