package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/ipfs/go-datastore"
	flatfs "github.com/ipfs/go-ds-flatfs"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage/internal/joined"
	"github.com/meshnode/meshnode/storage/internal/recent"
)

// smallBlock is the size of the largest block that is stored in the database instead of a file. A
// file for each result of many small tasks would cost ten times as much.
//
// A higher limit would save inodes, but costs processor time: compactions rewrite these blocks, and reads
// decompress them. Pack files would need an index and a compactor, and would free a deleted block's space
// only after a rewrite, for which a full disk has no room.
const smallBlock = protocol.MaxInline

// manyFiles is the number of new files below a chunk's size from which one flush of the file system is cheaper
// than one for each. Whole chunks do not count, because jobs write those beside scratch files that need no flush.
const manyFiles = 256

// rawBlocks is the physical block storage: small blocks in the database and the others in files,
// either one to a file or joined; see Link. It does no verification, accounting or locking, which are the
// Store's job.
type rawBlocks struct {
	dir        string // the store's directory
	meta       *database
	data       *flatfs.Datastore
	joined     *joined.Set
	unsynced   *disk.Unsynced // nil in a volatile store
	newFiles   atomic.Int64   // since the last sync; see manyFiles
	writeCache recent.Writes
	large      func(protocol.CID) bool // reports blocks that are known to be too large for the database
}

func smallKey(c protocol.CID) []byte { return spaceKey(smallSpace, string(c)) }

// path returns the name that flatfs gives to the file of a block.
func (r *rawBlocks) path(c protocol.CID) string {
	name := blockKey(c).BaseNamespace()
	return filepath.Join(r.dir, BlocksDir, blockLayout.Func()(name), name+".data")
}

// size returns the size of a block in the database or in a file, or ErrNotFound.
func (r *rawBlocks) size(ctx context.Context, c protocol.CID) (int, error) {
	if data, err := r.small(c); !errors.Is(err, ErrNotFound) {
		return len(data), err
	}
	return inFiles(c, r.joined.Size, func() (int, error) { return r.data.GetSize(ctx, blockKey(c)) })
}

// sizeBeforeWrite is like size, but looks only where a block of n bytes belongs.
func (r *rawBlocks) sizeBeforeWrite(ctx context.Context, c protocol.CID, n int) (int, error) {
	if IsSmall(n) {
		data, err := r.small(c)
		return len(data), err
	}
	return r.size(ctx, c)
}

// inFiles looks for a block in the joined files and in its own. A block that moves between them is in its new
// place before it leaves the old one, so a second look at the first finds it.
func inFiles[T any](c protocol.CID, inJoined func(protocol.CID) (T, error), alone func() (T, error)) (T, error) {
	found, err := inJoined(c)
	if errors.Is(err, fs.ErrNotExist) {
		found, err = alone()
	}
	if errors.Is(err, datastore.ErrNotFound) {
		found, err = inJoined(c)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return found, ErrNotFound
	}
	return found, err
}

// smallSizes returns the stored size of each small block, or -1 if it is absent. Blocks sorted by
// CID take a single pass through the database's tables.
func (r *rawBlocks) smallSizes(blocks []Block) ([]int, error) {
	keys := make([][]byte, len(blocks))
	for i, b := range blocks {
		keys[i] = smallKey(b.CID)
	}
	sizes, err := r.meta.sizes(keys)
	if err != nil {
		return nil, fmt.Errorf("looking for blocks: %w", err)
	}
	return sizes, nil
}

// load returns a block's bytes without verifying them, or ErrNotFound.
func (r *rawBlocks) load(ctx context.Context, c protocol.CID) ([]byte, error) {
	data, err := r.small(c)
	if errors.Is(err, ErrNotFound) {
		data, err = inFiles(c, r.joined.Read, func() ([]byte, error) { return r.data.Get(ctx, blockKey(c)) })
	}
	if errors.Is(err, ErrNotFound) {
		return nil, fmt.Errorf("block %s: %w", c, ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("reading block %s: %w", c, err)
	}
	return data, nil
}

func (r *rawBlocks) small(c protocol.CID) ([]byte, error) {
	if data, known := r.writeCache.Get(c); known {
		return data, nil
	}
	if r.large(c) {
		return nil, ErrNotFound
	}
	return r.meta.read(smallKey(c))
}

func (r *rawBlocks) save(ctx context.Context, c protocol.CID, data []byte) error {
	if len(data) <= smallBlock {
		return r.meta.Set(smallKey(c), data, pebble.Sync)
	}
	expected, err := r.joined.Write(c, data)
	if err == nil && !expected {
		err = r.unsynced.Change(r.path(c), func() error { return r.data.Put(ctx, blockKey(c), data) })
	}
	if err == nil {
		r.record(c, int64(len(data)))
	}
	if len(data) < ChunkSize {
		r.newFiles.Add(1)
	}
	return err
}

// sync flushes the block files. Calls must not overlap.
func (r *rawBlocks) sync() error {
	if r.newFiles.Swap(0) >= manyFiles {
		return r.unsynced.SyncTogether(r.dir)
	}
	return r.unsynced.Sync()
}

func (r *rawBlocks) erase(ctx context.Context, c protocol.CID) error {
	r.writeCache.Clear()
	_, err := r.small(c)
	if err == nil {
		err = r.meta.Delete(smallKey(c), pebble.Sync)
	}
	if err != nil && !errors.Is(err, ErrNotFound) {
		return err
	}
	if err := r.unrecord(c); err != nil {
		return err
	}
	r.joined.Drop(c)
	return r.eraseFile(ctx, c)
}

// eraseFile removes the block's own file, if it has one.
func (r *rawBlocks) eraseFile(ctx context.Context, c protocol.CID) error {
	err := r.unsynced.Change(r.path(c), func() error { return r.data.Delete(ctx, blockKey(c)) })
	if errors.Is(err, datastore.ErrNotFound) {
		return nil
	}
	return err
}

// isEmpty reports whether the store has no blocks.
func (r *rawBlocks) isEmpty() (bool, error) {
	found := errors.New("found")
	err := r.eachBlock(context.Background(), func(protocol.CID) error { return found })
	if errors.Is(err, found) {
		return false, nil
	}
	return err == nil, err
}
