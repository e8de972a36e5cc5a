package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/meshnode/meshnode/protocol"
)

// countsKey holds the block counts after a clean shutdown.
const countsKey = "sizes"

// The lengths of the value under countsKey. The last byte says that the records of block files are
// current. Releases that do not maintain them leave it out.
const (
	countsWithoutRecords = 16
	countsWithRecords    = 17
)

// Stats returns the number of blocks and their total size, including writes in progress.
func (s *Store) Stats() (blocks, bytes int64) { return s.blocks.Load(), s.account.Blocks.Load() }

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
		s.blocks.Store(int64(binary.BigEndian.Uint64(b)))
		s.account.Blocks.Store(int64(binary.BigEndian.Uint64(b[8:])))
		err = s.meta.deleteInternal(countsKey)
		if err == nil {
			err = s.meta.logs.sync() // otherwise a power failure could bring back stale counts
		}
	case err == nil || errors.Is(err, ErrNotFound):
		s.unclean = true
		err = s.recoverUnclean()
	}
	s.counted.Store(err == nil)
	return err
}

// Doubted reports whether the store may have lost data before it was opened, because it was not
// closed cleanly or because Doubt was called.
func (s *Store) Doubted() bool { return s.unclean }

// Doubt makes the next Open treat the store as if it had not been closed cleanly.
func (s *Store) Doubt() { s.counted.Store(false) }

func (s *Store) saveCounts() error {
	b := binary.BigEndian.AppendUint64(nil, uint64(s.blocks.Load()))
	b = binary.BigEndian.AppendUint64(b, uint64(s.account.Blocks.Load()))
	return s.putInternal(countsKey, append(b, 1))
}

// recoverUnclean restores consistency after an unclean shutdown. A power failure may have lost
// blocks of complete DAGs, so each DAG is checked again on its next use.
func (s *Store) recoverUnclean() error {
	if _, err := s.marks.unmark(nil); err != nil {
		return fmt.Errorf("clearing completeness marks: %w", err)
	}
	return s.count()
}

// count counts all blocks, records their files, and deletes the files that a power failure damaged.
// These are empty files, since small blocks never have a file, and recently written files that do
// not match their CID.
func (s *Store) count() error {
	doubtful := s.synced.unsyncedSince()
	if err := errors.Join(s.countSmall(), s.raw.clearRecords()); err != nil {
		return err
	}
	return s.raw.eachBlockFile(context.Background(), func(path string, c protocol.CID, d fs.DirEntry) error {
		info, err := d.Info()
		if err != nil {
			return err
		}
		recent := info.ModTime().After(doubtful)
		if info.Size() == 0 || recent && isDamaged(path, c) {
			return s.raw.unsynced.Change(path, func() error { return os.Remove(path) })
		}
		if recent { // after a crash of the process, it may still be only in the page cache
			s.raw.unsynced.Add(path)
		}
		s.blocks.Add(1)
		s.account.Blocks.Add(info.Size())
		s.raw.record(c, info.Size())
		return nil
	}, func(string) {})
}

func isDamaged(path string, c protocol.CID) bool {
	data, err := os.ReadFile(path)
	return err == nil && !c.Verify(data)
}

// countSmall adds the small blocks to the counts.
func (s *Store) countSmall() error {
	return s.meta.scan([]byte{smallSpace}, nil, func(_, value []byte) (bool, error) {
		s.blocks.Add(1)
		s.account.Blocks.Add(int64(len(value)))
		return true, nil
	})
}
