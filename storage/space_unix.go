//go:build unix

package storage

import (
	"errors"
	"fmt"
	"math"
	"syscall"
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
func (s *Store) checkSpace(reserve uint64) error {
	bytes, files := freeSpace(s.dir)
	if bytes < reserve {
		return fmt.Errorf("%w (%d KiB free in %s)", ErrFull, bytes>>10, s.dir)
	}
	if files < reserve/fileReserve {
		return fmt.Errorf("%w (room for %d more files in %s)", ErrFull, files, s.dir)
	}
	return s.ballast.restore()
}

// freeSpace returns the free bytes and inodes on dir's disk, or math.MaxUint64 if they are
// unknown.
func freeSpace(dir string) (bytes, files uint64) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return math.MaxUint64, math.MaxUint64
	}
	return available(&st)
}

// available returns the bytes and inodes that st reports as free for an unprivileged user.
func available(st *syscall.Statfs_t) (bytes, files uint64) {
	bytes, files = uint64(st.Bavail)*blockSize(st), uint64(st.Ffree)
	if st.Files == 0 { // the file system has no inode limit
		files = math.MaxUint64
	}
	return bytes, files
}

// FreeDisk returns how many more bytes the disk and the quota allow the store to accept. It returns
// 0 if free space cannot be determined.
func (s *Store) FreeDisk() int64 {
	release, err := s.use()
	if err != nil {
		return 0
	}
	defer release()
	free, _ := freeSpace(s.dir)
	if free == math.MaxUint64 || s.checkSpace(blockReserve) != nil {
		return 0
	}
	free -= min(free, blockReserve)
	if left, limited := s.quotaLeft(); limited {
		free = min(free, left)
	}
	return int64(min(free, math.MaxInt64))
}

// Room returns ErrFull if the store has no space for blocks.
func (s *Store) Room() error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	if left, limited := s.quotaLeft(); limited && left <= uint64(min(blockReserve, s.Quota()/16)) {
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
