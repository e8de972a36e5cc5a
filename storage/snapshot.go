package storage

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// snapshotDir holds the database of a snapshot. Open removes one that a crash has left.
const snapshotDir = "snapshot"

// The directories of a store that a [Snapshot] describes.
const (
	DatabaseDir = metaDir
	BlocksDir   = "blocks"
)

// Snapshot is the state of a store at one moment. A directory with a copy of Database as its [DatabaseDir], and with
// each of Blocks at its [BlockPath], is a store that has everything that was written before that moment.
type Snapshot struct {
	// Database is a directory of files. One that has the same name, size and time in two snapshots has not changed.
	Database string
	// Blocks are those that are too large for the database. [Store.Get] reads them, unless they are lost;
	// see [Integrity.Lost].
	Blocks []protocol.CID
}

// BlockPath returns where a block of a [Snapshot] belongs, relative to a store's directory.
func BlockPath(c protocol.CID) string { return (&rawBlocks{}).path(c) }

// Snapshot calls use with a snapshot, which is valid until use returns. Reads and writes go on meanwhile, but
// collections wait.
func (s *Store) Snapshot(ctx context.Context, use func(Snapshot) error) error {
	release, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer release()
	select {
	case s.usage.turn <- struct{}{}:
		defer func() { <-s.usage.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	snapshot := Snapshot{Database: filepath.Join(s.dir, snapshotDir)}
	defer os.RemoveAll(snapshot.Database)
	if err := s.meta.checkpoint(snapshot.Database); err != nil {
		return fmt.Errorf("taking a snapshot of the store in %s: %w", s.dir, wrapFull(err))
	}
	snapshot.Blocks = s.integrity.Lost() // a lost block may be found, or another lost, during the listing
	// The blocks come second, so they include every one that the database names.
	add := func(c protocol.CID) error {
		snapshot.Blocks = append(snapshot.Blocks, c)
		return nil
	}
	if err := s.raw.eachLargeBlock(ctx, add, func(string) {}); err != nil {
		return fmt.Errorf("listing the blocks in %s: %w", s.dir, err)
	}
	snapshot.Blocks = append(snapshot.Blocks, s.integrity.Lost()...)
	slices.Sort(snapshot.Blocks)
	snapshot.Blocks = slices.Compact(snapshot.Blocks)
	return use(snapshot)
}
