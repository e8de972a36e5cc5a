//go:build unix

package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// A full disk must not endanger stored data. The database cannot continue after a failed write, so
// blocks leave space for it, and it refuses writes before the disk would.
const (
	openReserve  = 1 << 20 // a new log and an empty table
	metaReserve  = 4 << 20 // a log, a table being flushed and one being compacted
	blockReserve = 8 << 20
)

// A reserve also needs one free inode for every fileReserve bytes, because a file system can run
// out of inodes while it still has free bytes.
const fileReserve = 512 << 10

// freeBeyond returns the disk's free bytes in excess of a reserve. It returns ErrFull unless the reserve
// and the matching inodes are free, and the ballast is intact. If free space cannot be determined, it is
// left to the write to fail.
func (s *Store) freeBeyond(reserve int64) (int64, error) {
	space, err := s.diskSpace.of(s.dir, time.Now())
	switch {
	case err != nil:
		space.Free = protocol.MaxBytes
	case space.Free < reserve:
		return 0, fmt.Errorf("%w (%d KiB free in %s)", ErrFull, space.Free>>10, s.dir)
	case space.Files < reserve/fileReserve:
		return 0, fmt.Errorf("%w (room for %d more files in %s)", ErrFull, space.Files, s.dir)
	}
	if err := s.ballast.restore(); err != nil {
		return 0, err
	}
	return space.Free - reserve, nil
}

// freeForBlocks is like freeBeyond for blocks. A closed store has no space.
func (s *Store) freeForBlocks() (int64, error) {
	release, err := s.use()
	if err != nil {
		return 0, err
	}
	defer release()
	return s.freeBeyond(blockReserve)
}

// checkSpace is like freeBeyond for a write that is too small to count.
func (s *Store) checkSpace(reserve int64) error {
	_, err := s.freeBeyond(reserve)
	return err
}

// wrapFull wraps err in ErrFull if it reports a full disk or an exhausted disk quota.
func wrapFull(err error) error {
	if isNoSpace(err) && !errors.Is(err, ErrFull) {
		return fmt.Errorf("%w (%w)", ErrFull, err)
	}
	return err
}

// DiskError wraps an error from writing a file in ErrFull if it reports a full disk.
func DiskError(err error) error { return wrapFull(err) }
