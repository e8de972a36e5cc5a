package storage

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/ipfs/go-datastore"

	"github.com/meshnode/meshnode/protocol"
)

// smallBlock is up to which size a block lies in the database instead of a file
// of its own: the results of many small tasks would make a file each, at ten
// times the cost.
const smallBlock = protocol.MaxInline

func smallKey(c protocol.CID) []byte { return spaceKey(smallSpace, string(c)) }

// size is a block's size, wherever it lies; datastore.ErrNotFound of one that is
// not here.
func (s *Store) size(ctx context.Context, c protocol.CID) (int, error) {
	data, err := s.small(c)
	if err == nil {
		return len(data), nil
	}
	if !errors.Is(err, datastore.ErrNotFound) {
		return 0, err
	}
	return s.data.GetSize(ctx, blockKey(c))
}

// smallSizes are the sizes of small blocks, which lie in the database alone, or -1 of those
// that are not here. Sorted by name, the blocks cost one pass through its tables.
func (s *Store) smallSizes(blocks []Block) ([]int, error) {
	// Most are new, so the filters of the largest tables pay too, which Get leaves unread.
	it, err := s.meta.NewIter(&pebble.IterOptions{UseL6Filters: true})
	if err != nil {
		return nil, fmt.Errorf("looking for blocks: %w", err)
	}
	defer it.Close() // its errors are asked for below
	sizes := make([]int, len(blocks))
	for i, b := range blocks {
		if sizes[i] = -1; it.SeekPrefixGE(smallKey(b.CID)) { // the prefix is the whole key
			sizes[i] = len(it.Value())
		}
		if err := it.Error(); err != nil {
			return nil, fmt.Errorf("looking for block %s: %w", b.CID, err)
		}
	}
	return sizes, nil
}

// load is a block's bytes as they lie on the disk. It fails with ErrNotFound.
func (s *Store) load(ctx context.Context, c protocol.CID) ([]byte, error) {
	data, err := s.small(c)
	if errors.Is(err, datastore.ErrNotFound) {
		data, err = s.data.Get(ctx, blockKey(c))
	}
	if errors.Is(err, datastore.ErrNotFound) {
		return nil, fmt.Errorf("block %s: %w", c, ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("reading block %s: %w", c, err)
	}
	return data, nil
}

func (s *Store) small(c protocol.CID) ([]byte, error) {
	if data, known := s.fresh.get(c); known {
		return data, nil
	}
	data, err := s.read(smallKey(c))
	if errors.Is(err, ErrNotFound) {
		return nil, datastore.ErrNotFound
	}
	return data, err
}

func (s *Store) save(ctx context.Context, c protocol.CID, data []byte) error {
	if len(data) <= smallBlock {
		return s.meta.Set(smallKey(c), data, pebble.Sync)
	}
	return s.data.Put(ctx, blockKey(c), data)
}

func (s *Store) erase(ctx context.Context, c protocol.CID) error {
	s.fresh.clear()
	_, err := s.small(c)
	if err == nil {
		err = s.meta.Delete(smallKey(c), pebble.Sync)
	}
	if err != nil && !errors.Is(err, datastore.ErrNotFound) {
		return err
	}
	err = s.data.Delete(ctx, blockKey(c))
	if errors.Is(err, datastore.ErrNotFound) {
		return nil
	}
	return err
}
