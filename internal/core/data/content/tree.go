package content

import (
	"context"

	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/protocol"
)

// PlaceLater protects the local content of a file's pin, and copies it in the background until it has
// enough copies or the pin is removed.
func (s *Service) PlaceLater(pin pins.Pin, size int64) error {
	if err := s.replicas.Leases.TakeForPin(pin.CID); err != nil { // in case this node restarts before there are copies
		return err
	}
	s.pending.Add(pin, size, s.store.Guard([]protocol.CID{pin.CID}))
	return nil
}

// PinFile writes the pin of a file in the shared tree.
func (s *Service) PinFile(ctx context.Context, pin pins.Pin) error {
	_, err := s.entries.Put(ctx, pin.Name(), pin.Encode())
	s.pending.Pinned(pin)
	return err
}

// UnpinFile removes the pin of a file in the shared tree. It writes a tombstone even if no pin is
// visible, because the nodes that store the pin may be offline.
func (s *Service) UnpinFile(ctx context.Context, pin pins.Pin) error {
	return s.removePin(ctx, pin, true)
}
