package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage/internal/dag"
)

// MaxLosses bounds the blocks in [Losses]. A further loss still makes its DAGs incomplete.
const MaxLosses = 1 << 16

// Losses is the set of blocks that a store had, and that a read or a scrub found damaged or missing.
// A block stays in the set, even across restarts, until it is written again or forgotten. Losses is
// safe for concurrent use.
type Losses struct {
	store   *Store
	changed chan struct{}

	mu     sync.Mutex
	blocks map[protocol.CID]bool
}

// Losses returns the blocks that the store has lost.
func (s *Store) Losses() *Losses { return s.losses }

func (s *Store) openLosses() error {
	s.losses = &Losses{store: s, changed: make(chan struct{}, 1), blocks: map[protocol.CID]bool{}}
	return s.meta.scan([]byte{lostSpace}, nil, func(key, _ []byte) (bool, error) {
		s.losses.blocks[protocol.CID(key[1:])] = true
		return true, nil
	})
}

// List returns the lost blocks, in no particular order.
func (l *Losses) List() []protocol.CID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.blocks))
}

// Changed returns a channel that has a value after the set has changed. It is for one receiver.
func (l *Losses) Changed() <-chan struct{} { return l.changed }

// Forget removes a block that is no longer needed from the set.
func (l *Losses) Forget(c protocol.CID) error {
	release, err := l.store.use()
	if err != nil {
		return err
	}
	defer release()
	l.remove(c)
	return nil
}

// add records a loss. If the database cannot, the record lasts only until the store is closed.
func (l *Losses) add(c protocol.CID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.blocks) >= MaxLosses {
		return
	}
	l.blocks[c] = true
	_ = l.store.meta.Set(spaceKey(lostSpace, string(c)), nil, pebble.Sync)
	l.signal()
}

// remove reports whether c was in the set.
func (l *Losses) remove(c protocol.CID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.blocks[c] {
		return false
	}
	delete(l.blocks, c)
	_ = l.store.meta.Delete(spaceKey(lostSpace, string(c)), pebble.Sync) // a stale record costs one lookup
	l.signal()
	return true
}

func (l *Losses) signal() {
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// Verify reads a block from the disk, and reports whether it is there and matches its CID. Like Get,
// it deletes a damaged block, and counts a leaf that is read in place.
func (s *Store) Verify(ctx context.Context, c protocol.CID) (intact bool, err error) {
	release, err := s.begin(ctx)
	if err != nil {
		return false, err
	}
	defer release()
	if !c.Defined() {
		return false, nil
	}
	_, err = s.getAnywhere(ctx, c, s.loadVerified)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// VerifyDAG is like Verify for the stored blocks of the DAG under root. It adds the damaged ones to Losses.
func (s *Store) VerifyDAG(ctx context.Context, root protocol.CID) error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	return dag.Traverse(ctx, root, func(c protocol.CID) ([]protocol.CID, error) {
		data, err := s.loadVerified(ctx, c)
		if errors.Is(err, ErrNotFound) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		return Links(c, data)
	})
}

// noticeMissing follows a failed lookup. If the store has a record of a file for c, something else has
// deleted that file, and the block is lost.
func (s *Store) noticeMissing(ctx context.Context, c protocol.CID) error {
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
	s.readCache.clear()
	s.losses.add(c)
	if err := s.raw.erase(ctx, c); err != nil {
		return fmt.Errorf("recording the loss of block %s: %w", c, err)
	}
	s.blocks.Add(-1)
	s.bytes.Add(-int64(size))
	s.flush.touch()
	return nil
}

// discardIfDamaged precedes a write, which would otherwise take any file of the right size for the block.
func (s *Store) discardIfDamaged(ctx context.Context, c protocol.CID) error {
	if _, recorded := s.raw.recordedSize(c); !recorded {
		return nil
	}
	if _, err := s.loadVerified(ctx, c); !errors.Is(err, ErrNotFound) {
		return err
	}
	return nil
}
