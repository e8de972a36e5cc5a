package storage

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// Pair is a metadata key and its value.
type Pair struct {
	Key   string
	Value []byte
}

// PutMetas is like PutMeta for many pairs, at little more than the cost of one. It stores all of
// them or none.
func (s *Store) PutMetas(pairs []Pair) error { return s.UpdateMetas(nil, pairs) }

// UpdateMetas deletes some keys and then stores some pairs. It makes all of these changes or none. Deletions
// succeed even if the disk is full, unless some pair has a value.
func (s *Store) UpdateMetas(deleted []string, pairs []Pair) error {
	what := fmt.Sprintf("storing %d values", len(pairs))
	if len(pairs) == 1 {
		what = fmt.Sprintf("storing %.100q", pairs[0].Key)
	}
	return s.update(what, func(batch writeBatch) error {
		for _, key := range deleted {
			if err := batch.Delete(spaceKey(userSpace, key), nil); err != nil {
				return err
			}
		}
		needsSpace := len(deleted) == 0
		for _, p := range pairs {
			if len(p.Key) > maxKey || len(p.Value) > maxValue {
				return fmt.Errorf("a key of %d bytes and a value of %d, at most %d and %d", len(p.Key), len(p.Value), maxKey, maxValue)
			}
			if err := batch.Set(spaceKey(userSpace, p.Key), p.Value, nil); err != nil {
				return err
			}
			if len(p.Value) > 0 {
				needsSpace = true
			}
		}
		if !needsSpace {
			return nil
		}
		return s.checkSpace(metaReserve)
	})
}

// Block is a block's CID and content.
type Block struct {
	CID  protocol.CID
	Data []byte
}

// PutBlocks is like Put for many blocks. It writes the small ones in a single batch, at little more
// than the cost of one. If it fails, some blocks may have been stored.
func (s *Store) PutBlocks(ctx context.Context, blocks []Block) error {
	small := make([]Block, 0, len(blocks))
	for _, b := range blocks {
		if len(b.Data) > smallBlock {
			if err := s.Put(ctx, b.CID, b.Data); err != nil {
				return err
			}
			continue
		}
		if !b.CID.Verify(b.Data) {
			return fmt.Errorf("block %s: %w", b.CID, ErrMismatch)
		}
		small = append(small, b)
	}
	return s.putSmall(ctx, small)
}

// IsSmall reports whether PutBlocks writes a block of the given size together with others.
func IsSmall(size int) bool { return size <= smallBlock }

// putSmall stores small blocks that are known to match their CIDs. It reorders them.
func (s *Store) putSmall(ctx context.Context, small []Block) error {
	if len(small) == 0 {
		return nil
	}
	release, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer release()
	again, err := s.writeSmall(ctx, small)
	if err != nil {
		return fmt.Errorf("writing %d blocks: %w", len(small), wrapFull(err))
	}
	for _, b := range again {
		if err := s.Put(ctx, b.CID, b.Data); err != nil {
			return err
		}
	}
	for _, b := range small {
		s.integrity.lost.Remove(b.CID)
	}
	return nil
}

// writeSmall writes the blocks that are not stored yet. It returns those that are truncated or
// being deleted, which the caller must write individually.
func (s *Store) writeSmall(ctx context.Context, blocks []Block) (again []Block, err error) {
	s.usage.arrivals.RLock() // see writeTracked
	defer s.usage.arrivals.RUnlock()
	defer s.lockFor(blocks)()
	batch := s.meta.newBatch()
	defer batch.Close()
	slices.SortFunc(blocks, func(a, b Block) int { return cmp.Compare(a.CID, b.CID) })
	blocks = slices.CompactFunc(blocks, func(a, b Block) bool { return a.CID == b.CID })
	sizes, err := s.raw.smallSizes(blocks)
	if err != nil {
		return nil, err
	}
	added, bytes := make([]Block, 0, len(blocks)), int64(0)
	for i, b := range blocks {
		switch {
		case sizes[i] < 0:
			added, bytes = append(added, b), bytes+int64(len(b.Data))
			err = batch.Set(smallKey(b.CID), b.Data, nil)
		case sizes[i] != len(b.Data):
			again = append(again, b) // truncated by a power failure
		}
		if err != nil {
			return nil, err
		}
	}
	if len(added) > 0 {
		if err := s.account.Admit(ctx, bytes, func() error { return s.commit(batch) }); err != nil {
			return nil, err
		}
		s.counts.blocks.Add(int64(len(added)))
		for _, b := range added {
			s.raw.writeCache.Put(b.CID, b.Data)
		}
	}
	for _, b := range blocks {
		if _, busy := s.usage.note(b.CID); busy != nil {
			again = append(again, b)
		} else if b.CID.Codec() != protocol.CodecRaw {
			s.usage.noteDAG(b.CID)
		}
	}
	return again, nil
}

// lockFor excludes other writers of the blocks until unlock is called. It locks the stripes in
// ascending order to avoid deadlock.
func (s *Store) lockFor(blocks []Block) (unlock func()) {
	var wanted [stripes]bool
	for _, b := range blocks {
		wanted[s.stripe(b.CID)] = true
	}
	for i := range wanted {
		if wanted[i] {
			s.writing[i].Lock()
		}
	}
	return func() {
		for i := range wanted {
			if wanted[i] {
				s.writing[i].Unlock()
			}
		}
	}
}
