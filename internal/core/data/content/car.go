package content

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// ExportCAR writes a DAG to w as a CAR file. It fails with api.ErrNotFound.
func (s *Service) ExportCAR(ctx context.Context, c protocol.CID, w io.Writer) error {
	if err := replica.CheckCID(c); err != nil {
		return err
	}
	return replica.NotFound(c, storage.WriteCAR(ctx, w, s.replicas.Reader(ctx, c), c))
}

// ImportCAR stores a CAR file, and replicates and pins its roots. If the file is invalid or
// incomplete, it stores nothing and fails with api.ErrInput. Size is for progress and may be 0.
func (s *Service) ImportCAR(ctx context.Context, r io.Reader, size int64, progress api.Progress) (api.ImportedCAR, error) {
	hold := s.store.Hold()
	defer hold.Release()
	imported, err := s.readCAR(ctx, s.stage(hold), r, size, progress)
	if err != nil {
		return api.ImportedCAR{}, err
	}
	defer s.store.Guard(imported.Roots)()
	for i, root := range imported.Roots {
		copies, _, err := s.keep(ctx, root, time.Time{})
		if err != nil {
			return api.ImportedCAR{}, err
		}
		if i == 0 || copies < imported.Copies {
			imported.Copies = copies
		}
	}
	return imported, nil
}

func (s *Service) readCAR(ctx context.Context, staged *staging, r io.Reader, size int64, progress api.Progress) (out api.ImportedCAR, err error) {
	out.Roots, err = storage.ReadCAR(ctx, staged, r, func(read int64) {
		out.Blocks++
		out.Bytes = read
		if progress != nil {
			progress(read, size)
		}
	})
	if errors.Is(err, storage.ErrCAR) || errors.Is(err, storage.ErrMismatch) {
		err = fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	if err == nil {
		err = s.checkComplete(ctx, out.Roots)
	}
	return out, staged.rollBackOn(ctx, err)
}

// checkComplete fails unless this node has the whole DAG of each root of a CAR file.
func (s *Service) checkComplete(ctx context.Context, roots []protocol.CID) error {
	for _, root := range roots {
		missing, err := s.store.Missing(ctx, root, 1)
		if err != nil {
			return err
		}
		if len(missing) > 0 {
			return fmt.Errorf("%w: the CAR file is incomplete: it lacks block %s of its root %s, and this node does not have it either; export the whole DAG",
				api.ErrInput, missing[0], root)
		}
	}
	return nil
}
