package storage

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// snapshotDir holds the database of each snapshot. Open removes what a crash has left.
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

	hold *Hold
}

// Retain sets whether collections keep the snapshot's blocks, as they do at first. A caller that cannot go on for a while
// turns that off, so that it costs the store no space. [Store.Get] may then fail with ErrNotFound for a block that is not
// lost. Retain is safe for concurrent use.
func (s Snapshot) Retain(on bool) {
	u := s.hold.store.usage
	u.mu.Lock()
	defer u.mu.Unlock()
	if s.hold.isSuspended == !on {
		return
	}
	s.hold.isSuspended = !on
	u.releases.Add(1)
}

// BlockPath returns where a block of a [Snapshot] belongs, relative to a store's directory.
func BlockPath(c protocol.CID) string { return (&rawBlocks{}).path(c) }

// Snapshot calls use with a snapshot, which is valid until use returns. Reads, writes, collections and other snapshots
// go on meanwhile. Only Close waits.
func (s *Store) Snapshot(ctx context.Context, use func(Snapshot) error) error {
	release, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer release()

	snapshot := Snapshot{Database: filepath.Join(s.dir, snapshotDir, rand.Text()), hold: s.Hold()}
	defer os.RemoveAll(snapshot.Database)
	defer snapshot.hold.abandon()
	if err := snapshot.fill(ctx, s); err != nil {
		return err
	}
	return use(snapshot)
}

// fill creates the snapshot's database, and lists and holds its blocks. No collection runs meanwhile.
func (s *Snapshot) fill(ctx context.Context, store *Store) error {
	select {
	case store.usage.turn <- struct{}{}:
		defer func() { <-store.usage.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	if err := store.meta.checkpoint(s.Database); err != nil {
		return fmt.Errorf("taking a snapshot of the store in %s: %w", store.dir, wrapFull(err))
	}
	s.Blocks = store.integrity.Lost() // a lost block may be found, or another lost, during the listing
	// The blocks come second, so they include every one that the database names.
	add := func(c protocol.CID) error {
		s.Blocks = append(s.Blocks, c)
		return nil
	}
	if err := store.raw.eachLargeBlock(ctx, add, func(string) {}); err != nil {
		return fmt.Errorf("listing the blocks in %s: %w", store.dir, err)
	}
	s.Blocks = append(s.Blocks, store.integrity.Lost()...)
	slices.Sort(s.Blocks)
	s.Blocks = slices.Compact(s.Blocks)
	for _, c := range s.Blocks {
		s.hold.protect(digestOf(c))
	}
	return nil
}
