package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage/internal/account"
)

// countsKey holds the block counts after a clean shutdown.
const countsKey = "sizes"

// The lengths of the value under countsKey. The last byte says that the records of block files are
// current. Releases that do not maintain them leave it out.
const (
	countsWithoutRecords = 16
	countsWithRecords    = 17
)

// blockCounts is the number of stored blocks. It keeps their total size in the store's account.
//
// Invariants:
//   - The counts are saved only at Close, and only if they are exact.
//   - Open durably deletes the saved counts, so a crash always leads to a recount.
type blockCounts struct {
	account *account.Accountant
	blocks  atomic.Int64
	exact   atomic.Bool // blocks and the account match the disk
}

// add counts a block that was found on disk.
func (n *blockCounts) add(size int64) {
	n.blocks.Add(1)
	n.account.Blocks.Add(size)
}

// encode returns the value to store under countsKey.
func (n *blockCounts) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(n.blocks.Load()))
	b = binary.BigEndian.AppendUint64(b, uint64(n.account.Blocks.Load()))
	return append(b, 1)
}

// decode sets the counts from a value of length countsWithRecords.
func (n *blockCounts) decode(b []byte) {
	n.blocks.Store(int64(binary.BigEndian.Uint64(b)))
	n.account.Blocks.Store(int64(binary.BigEndian.Uint64(b[8:])))
}

// Stats returns the number of blocks and their total size, including writes in progress.
func (s *Store) Stats() (blocks, bytes int64) { return s.counts.blocks.Load(), s.account.Blocks.Load() }

// loadCounts reads the counts that the last Close saved. A crash saves nothing, so then it
// recounts the blocks.
func (s *Store) loadCounts() error {
	b, err := s.meta.getInternal(countsKey)
	if len(s.repairedLogs) > 0 { // the saved counts may be stale
		b, err = nil, errors.Join(s.meta.deleteInternal(countsKey), s.meta.logs.sync())
	}
	switch {
	case err == nil && len(b) == countsWithoutRecords:
		err = errors.Join(s.meta.deleteInternal(countsKey), s.meta.logs.sync(), s.recoverUnclean())
	case err == nil && len(b) == countsWithRecords:
		s.counts.decode(b)
		err = s.meta.deleteInternal(countsKey)
		if err == nil {
			err = s.meta.logs.sync() // otherwise a power failure could bring back stale counts
		}
	case err == nil || errors.Is(err, ErrNotFound):
		s.unclean = true
		err = s.recoverUnclean()
	}
	s.counts.exact.Store(err == nil)
	return err
}

// Doubted reports whether the store may have lost data before it was opened, because it was not
// closed cleanly or because Doubt was called.
func (s *Store) Doubted() bool { return s.unclean }

// Doubt makes the next Open treat the store as if it had not been closed cleanly.
func (s *Store) Doubt() { s.counts.exact.Store(false) }

// recoverUnclean restores consistency after an unclean shutdown. A power failure may have lost
// blocks of complete DAGs, so each DAG is checked again on its next use.
func (s *Store) recoverUnclean() error {
	if _, err := s.marks.unmark(nil); err != nil {
		return fmt.Errorf("clearing completeness marks: %w", err)
	}
	return s.counts.recount(&s.raw, s.synced.unsyncedSince())
}

// recount counts all blocks, records their files, and deletes the files that a power failure damaged.
// These are empty files, since small blocks never have a file, and files written after doubtful that
// do not match their CID.
func (n *blockCounts) recount(raw *rawBlocks, doubtful time.Time) error {
	if err := errors.Join(n.countSmall(raw.meta), raw.clearRecords()); err != nil {
		return err
	}
	for _, leaf := range raw.joined.Leaves() { // they were verified when they were loaded
		n.add(int64(leaf.Size))
		raw.record(leaf.CID, int64(leaf.Size))
	}
	return raw.eachBlockFile(context.Background(), func(path string, c protocol.CID, d fs.DirEntry) error {
		info, err := d.Info()
		if err != nil {
			return err
		}
		recent := lastWrite(info).After(doubtful)
		if info.Size() == 0 || recent && isDamaged(path, c) {
			return raw.unsynced.Change(path, func() error { return os.Remove(path) })
		}
		if recent { // after a crash of the process, it may still be only in the page cache
			raw.unsynced.Add(path)
		}
		if _, notJoined := raw.joined.Size(c); notJoined != nil { // a crash may have interrupted its move
			n.add(info.Size())
			raw.record(c, info.Size())
		}
		return nil
	}, func(string) {})
}

// lastWrite returns a time after which a block's file was not written. Link resets the modification time.
func lastWrite(info fs.FileInfo) time.Time {
	if info.ModTime().Equal(disk.SharedTime) {
		return disk.ChangeTime(info)
	}
	return info.ModTime()
}

func isDamaged(path string, c protocol.CID) bool {
	data, err := os.ReadFile(path)
	return err == nil && !c.Verify(data)
}

// countSmall adds the small blocks to the counts.
func (n *blockCounts) countSmall(meta *database) error {
	return meta.scan([]byte{smallSpace}, nil, func(_, value []byte) (bool, error) {
		n.add(int64(len(value)))
		return true, nil
	})
}
