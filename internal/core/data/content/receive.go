package content

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Sink stores fetched blocks.
type Sink interface {
	// Get returns a block that is already available. Any error means that it must be fetched.
	Get(ctx context.Context, c protocol.CID) ([]byte, error)
	storage.Putter
}

// Receive stores the DAG that fetch gets from outside the mesh, and replicates and pins it. If fetch fails, it leaves
// no new blocks behind.
func (s *Service) Receive(ctx context.Context, root protocol.CID, fetch func(into Sink) error) (copies int, err error) {
	hold := s.store.Hold()
	defer hold.Release()

	staged := s.stage(hold)
	if err := fetch(staged); err != nil {
		return 0, staged.rollBackOn(ctx, err)
	}
	copies, _, err = s.keep(ctx, root, time.Time{})
	return copies, err
}
