package content

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/protocol"
)

// StoreFileSet stores a file set on this node only, and keeps it until release is called.
func (s *Service) StoreFileSet(ctx context.Context, r io.Reader) (root protocol.CID, release func(), err error) {
	if err := s.group.Err(); err != nil {
		return "", nil, err
	}
	hold := s.store.Hold()
	staged := s.stage(hold)
	set, err := fileset.Store(ctx, staged, r)
	if err == nil {
		return set.CID, hold.Release, nil
	}
	// If only the client gave up, its blocks are left to the collector: another set may share them.
	if !errors.Is(err, api.ErrInput) && ctx.Err() == nil {
		err = staged.rollBackOn(ctx, err)
	}
	hold.Release()
	return "", nil, fmt.Errorf("storing the job's files: %w", err)
}
