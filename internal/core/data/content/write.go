package content

import (
	"context"
	"io"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Write is like Add for a file whose contents come from r.
func (s *Service) Write(ctx context.Context, r io.Reader, keep time.Duration) (protocol.CID, error) {
	until, err := s.pinEnd(keep)
	if err != nil {
		return "", err
	}
	hold := s.store.Hold()
	defer hold.Release()
	staged := s.stage(hold)
	root, _, err := storage.Write(ctx, staged, r)
	if err != nil {
		return "", staged.rollBackOn(ctx, err)
	}
	_, _, err = s.keep(ctx, root, until)
	return root, err
}
