//go:build unix

package storage

import (
	"errors"
	"fmt"
	"math/bits"
	"sync/atomic"

	"github.com/meshnode/meshnode/internal/disk"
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

// checkSpace returns ErrFull unless the disk has reserve bytes and the matching inodes free, and
// the ballast is intact. If free space cannot be determined, it is left to the write to fail.
func (s *Store) checkSpace(reserve int64) error {
	switch space, err := disk.SpaceOf(s.dir); {
	case err != nil:
	case space.Free < reserve:
		return fmt.Errorf("%w (%d KiB free in %s)", ErrFull, space.Free>>10, s.dir)
	case space.Files < reserve/fileReserve:
		return fmt.Errorf("%w (room for %d more files in %s)", ErrFull, space.Files, s.dir)
	}
	return s.ballast.restore()
}

// FreeDisk returns how many more bytes the disk and the quota allow the store to accept. It returns
// 0 if free space cannot be determined.
func (s *Store) FreeDisk() int64 {
	release, err := s.use()
	if err != nil {
		return 0
	}
	defer release()
	space, err := disk.SpaceOf(s.dir)
	if err != nil || s.checkSpace(blockReserve) != nil {
		return 0
	}
	free := max(0, space.Free-blockReserve)
	if left, limited := s.quotaLeft(); limited {
		free = min(free, int64(left))
	}
	return free
}

// Space returns the free space of the store. Its capacity is what the disk and the quota allowed when
// Space was first called. That is rounded to four bits, so that a restart seldom changes it.
func (s *Store) Space() protocol.StoreSpace {
	return s.capacity.space(min(s.FreeDisk(), protocol.MaxBytes), s.bytes.Load()+s.scratchBytes.Load(), s.headroom())
}

// capacity is the size of a store, or 0 until it is first measured.
type capacity struct{ atomic.Int64 }

func (c *capacity) space(free, used, headroom int64) protocol.StoreSpace {
	if c.Load() == 0 {
		room := uint64(max(1, free+used))
		low := max(0, bits.Len64(room)-4)
		c.CompareAndSwap(0, int64(min(room>>low<<low, protocol.MaxBytes)))
	}
	return protocol.StoreSpace{Capacity: c.Load(), Free: free, Spare: max(0, free-headroom-1)}
}

// headroom returns the unused quota at which the store counts as full.
func (s *Store) headroom() int64 { return min(blockReserve, s.Quota()/16) }

// Room returns ErrFull if the store has no space for blocks.
func (s *Store) Room() error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	if left, limited := s.quotaLeft(); limited && left <= uint64(s.headroom()) {
		return quotaError{s.Quota()} // small blocks may still fit, but a result probably would not
	}
	return s.checkSpace(blockReserve)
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
