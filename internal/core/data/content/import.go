package content

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Import stores a local file or directory in hold. If it fails, it leaves no new blocks behind, so a
// file that is too large does not fill the disk. It refuses a node's keys with api.ErrInput, because
// every member could read them.
func (s *Service) Import(ctx context.Context, hold *storage.Hold, path string, progress api.Progress) (storage.Imported, error) {
	return s.ImportExcept(ctx, hold, path, progress, nil)
}

// ImportExcept is like Import, but leaves out some entries of a directory; see credfile.Below.
func (s *Service) ImportExcept(
	ctx context.Context, hold *storage.Hold, path string, progress api.Progress, omit []string,
) (storage.Imported, error) {
	if err := RefuseKeys(ctx, path); err != nil {
		return storage.Imported{}, err
	}
	return s.importWhole(ctx, hold, path, WithoutTotal(progress), omit)
}

// ImportInPlace is like Import, but leaves the content of large files where it is. See
// storage.ImportInPlace.
func (s *Service) ImportInPlace(ctx context.Context, hold *storage.Hold, path string, progress api.Progress) (storage.Imported, error) {
	if err := RefuseKeys(ctx, path); err != nil {
		return storage.Imported{}, err
	}
	staged := s.stage(hold)
	imported, err := storage.ImportInPlace(ctx, staged, hold, path, WithoutTotal(progress))
	return imported, staged.rollBackOn(ctx, err)
}

// RefuseKeys fails with api.ErrInput if path is or contains a node's key.
func RefuseKeys(ctx context.Context, path string) error {
	key, err := datadir.FindKey(ctx, path)
	if err == nil && key != "" {
		return keyError(key)
	}
	return err
}

// WithoutTotal adapts progress to an import, which does not know its size. It keeps nil.
func WithoutTotal(progress api.Progress) func(int64) {
	if progress == nil {
		return nil
	}
	return func(done int64) { progress(done, 0) }
}

// importWhole is like ImportExcept for a path that has been checked.
func (s *Service) importWhole(
	ctx context.Context, hold *storage.Hold, path string, progress func(bytes int64), omit []string,
) (storage.Imported, error) {
	staged := s.stage(hold)
	imported, err := unixfs.Import(ctx, dag.AdderFor(staged), path, progress, omit...)
	return storage.Imported(imported), staged.rollBackOn(ctx, err)
}

// importInOrder is like storage.ImportInOrder, but leaves out some entries of a directory.
func importInOrder(ctx context.Context, p storage.Putter, path string, progress func(bytes int64), omit []string) (storage.Imported, error) {
	imported, err := unixfs.ImportInOrder(ctx, dag.AdderFor(p), path, progress, omit...)
	return storage.Imported(imported), err
}

// CheckImport fails with api.ErrInput if a local file is a node's key.
func CheckImport(path string) error {
	if datadir.IsKey(path) {
		return keyError(path)
	}
	return nil
}

func keyError(key string) error {
	home := filepath.Dir(key)
	if filepath.Base(home) == datadir.Name {
		home = filepath.Dir(home)
	}
	return fmt.Errorf("%w: %s is the home of a node, and anyone who reads %s in it can impersonate that node; "+
		"nothing was stored; leave that folder out, or move it elsewhere",
		api.ErrInput, home, filepath.Base(key))
}

// staging stores blocks in a hold, and can remove the ones that were new.
type staging struct {
	service *Service
	hold    *storage.Hold

	mu    sync.Mutex
	added []protocol.CID
}

func (s *Service) stage(hold *storage.Hold) *staging { return &staging{service: s, hold: hold} }

// Adder implements storage.Adder.
func (s *staging) Adder() storage.Putter { return s }

// Add implements storage.Adder.
func (s *staging) Add(ctx context.Context, codec uint64, data []byte) (c protocol.CID, err error) {
	var isNew bool
	err = s.service.replicas.Space.OverTrash(ctx, func() (err error) {
		c, isNew, err = s.hold.AddNew(ctx, codec, data)
		return err
	})
	if err == nil && isNew {
		s.record(c)
	}
	return c, err
}

// Put implements storage.Putter.
func (s *staging) Put(ctx context.Context, c protocol.CID, data []byte) error {
	var isNew bool
	err := s.service.replicas.Space.OverTrash(ctx, func() (err error) {
		isNew, err = s.hold.PutNew(ctx, c, data)
		return err
	})
	if err == nil && isNew {
		s.record(c)
	}
	return err
}

// Get implements ipfs.Sink.
func (s *staging) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	return s.service.store.Get(ctx, c)
}

func (s *staging) record(c protocol.CID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.added = append(s.added, c)
}

// rollBackOn returns err. Unless that is nil, it first removes the new blocks, even if ctx is canceled.
func (s *staging) rollBackOn(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.added {
		if err := s.service.store.Delete(context.WithoutCancel(ctx), c); err != nil {
			s.service.log.Warn("failed to remove a block of a failed import", "cid", c, "error", err)
		}
	}
	return err
}
