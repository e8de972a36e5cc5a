package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// MaxLost bounds the result of [Integrity.Lost]. A further loss still makes its DAGs incomplete.
const MaxLost = 1 << 16

// Integrity verifies the blocks of a store, deletes the damaged ones, and remembers what was lost. It is
// safe for concurrent use.
type Integrity struct {
	store *Store
	lost  *lostSet
}

// Integrity returns the store's checks.
func (s *Store) Integrity() *Integrity { return s.integrity }

func openIntegrity(s *Store) (*Integrity, error) {
	var saved []protocol.CID
	err := s.raw.eachIn(context.Background(), lostSpace, func(c protocol.CID) error {
		saved = append(saved, c)
		return nil
	})
	// If the database fails, a change lasts only until the store is closed.
	save := func(c protocol.CID, lost bool) {
		if key := spaceKey(lostSpace, string(c)); lost {
			_ = s.meta.Set(key, nil, pebble.Sync)
		} else {
			_ = s.meta.Delete(key, pebble.Sync)
		}
	}
	return &Integrity{store: s, lost: newLostSet(saved, save)}, err
}

// Lost returns the blocks that the store had, and that a read or a scrub found damaged or missing. It
// includes a block, even after a restart, until that is written again or forgotten.
func (i *Integrity) Lost() []protocol.CID { return i.lost.List() }

// Changed returns a channel that has a value after the result of Lost has changed. It is for one receiver.
func (i *Integrity) Changed() <-chan struct{} { return i.lost.Changed() }

// Forget removes a block that is no longer needed from Lost.
func (i *Integrity) Forget(c protocol.CID) error {
	release, err := i.store.use()
	if err != nil {
		return err
	}
	defer release()
	i.lost.Remove(c)
	return nil
}

// Verify reads a block from the disk, and reports whether it is there and matches its CID. Like Store.Get,
// it deletes a damaged block, and counts a leaf that is read in place.
func (i *Integrity) Verify(ctx context.Context, c protocol.CID) (intact bool, err error) {
	s := i.store
	release, err := s.begin(ctx)
	if err != nil {
		return false, err
	}
	defer release()
	if !c.Defined() {
		return false, nil
	}
	_, err = s.getAnywhere(ctx, c, i.loadVerified)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// VerifyDAG is like Verify for the stored blocks of the DAG under root. It adds the damaged ones to Lost.
func (i *Integrity) VerifyDAG(ctx context.Context, root protocol.CID) error {
	release, err := i.store.use()
	if err != nil {
		return err
	}
	defer release()
	return dag.Traverse(ctx, root, func(c protocol.CID) ([]protocol.CID, error) {
		data, err := i.loadVerified(ctx, c)
		if errors.Is(err, ErrNotFound) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		return Links(c, data)
	})
}

// FindMissing adds to Lost the blocks whose files something else has deleted. It reads no blocks.
func (i *Integrity) FindMissing(ctx context.Context) error {
	release, err := i.store.begin(ctx)
	if err != nil {
		return err
	}
	defer release()
	return i.findMissing(ctx)
}

func (i *Integrity) findMissing(ctx context.Context) error {
	return i.store.raw.eachRecorded(ctx, func(c protocol.CID) error { return i.noticeMissing(ctx, c) })
}

// noticeMissing follows a failed lookup. If the store has a record of a file for c, something else has
// deleted that file, and the block is lost.
func (i *Integrity) noticeMissing(ctx context.Context, c protocol.CID) error {
	s := i.store
	if _, recorded := s.raw.recordedSize(c); !recorded {
		return nil
	}
	lock := &s.writing[s.stripe(c)]
	lock.Lock()
	defer lock.Unlock()
	size, recorded := s.raw.recordedSize(c)
	if _, err := s.raw.size(ctx, c); !recorded || !errors.Is(err, ErrNotFound) {
		return nil // it was being deleted or written
	}
	if err := s.marks.beginRemoval(nil); err != nil {
		return fmt.Errorf("recording the loss of block %s: %w", c, err)
	}
	defer s.marks.endRemoval()
	s.readCache.Clear()
	i.lost.Add(c)
	if err := s.raw.erase(ctx, c); err != nil {
		return fmt.Errorf("recording the loss of block %s: %w", c, err)
	}
	s.counts.blocks.Add(-1)
	s.account.Blocks.Add(-int64(size))
	s.flush.touch()
	return nil
}

// discardIfDamaged precedes a write, which would otherwise take any file of the right size for the block.
func (i *Integrity) discardIfDamaged(ctx context.Context, c protocol.CID) error {
	if _, recorded := i.store.raw.recordedSize(c); !recorded {
		return nil
	}
	if _, err := i.loadVerified(ctx, c); !errors.Is(err, ErrNotFound) {
		return err
	}
	return nil
}

// loadVerified is like Store.get, but bypasses the cache.
func (i *Integrity) loadVerified(ctx context.Context, c protocol.CID) ([]byte, error) {
	s := i.store
	data, err := s.raw.load(ctx, c)
	switch {
	case err == nil && s.verified.Verify(c, data):
		return data, nil
	case errors.Is(err, ErrNotFound):
		return nil, cmp.Or(i.noticeMissing(ctx, c), err)
	case err != nil && !errors.Is(err, syscall.EIO):
		return nil, err
	}
	if _, err := i.removeDamaged(ctx, c); err != nil {
		return nil, fmt.Errorf("block %s is corrupt on disk and cannot be removed: %w", c, err)
	}
	return nil, fmt.Errorf("block %s was corrupt on disk and has been removed: %w", c, ErrNotFound)
}

// removeDamaged deletes a block that does not match c, unless it has been rewritten since.
func (i *Integrity) removeDamaged(ctx context.Context, c protocol.CID) (gone bool, err error) {
	s := i.store
	gone, err = s.removeIf(ctx, c, func() (bool, error) {
		data, err := s.raw.load(ctx, c)
		switch {
		case errors.Is(err, ErrNotFound):
			return false, nil
		case errors.Is(err, syscall.EIO): // the disk cannot read it
		case err != nil || c.Verify(data):
			return false, err
		}
		i.lost.Add(c)
		return true, nil
	})
	if gone {
		s.counts.exact.Store(false) // its size may have changed, so the next Open recounts
	}
	return gone, err
}
