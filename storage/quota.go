package storage

import "fmt"

// quotaError reports that the store's quota is exhausted. It matches ErrFull but has its own
// message, because the disk itself may have free space.
type quotaError struct{ quota int64 }

func (e quotaError) Error() string {
	return fmt.Sprintf("the store's quota of %d bytes is used up: raise --store-quota, "+
		"or remove files (meshnode rm) or jobs (meshnode job rm) and run meshnode gc --all", e.quota)
}

// Is makes a quotaError match ErrFull.
func (quotaError) Is(target error) bool { return target == ErrFull }

// Quota returns the limit on the total size of blocks and scratch files, or 0 for no limit. Metadata
// does not count, because a node that cannot write metadata cannot free space either.
func (s *Store) Quota() int64 { return s.quota.Load() }

// SetQuota changes the quota, and 0 removes it. Existing blocks remain even if they exceed it.
func (s *Store) SetQuota(bytes int64) { s.quota.Store(max(bytes, 0)) }

// reserve accounts for n more bytes of blocks, or returns ErrFull if they would exceed the quota.
// The caller must subtract them again if the write fails.
func (s *Store) reserve(n int64) error {
	for {
		used, quota := s.bytes.Load(), s.quota.Load()
		if n > 0 && quota > 0 && used+s.scratchBytes.Load()+n > quota {
			return quotaError{quota}
		}
		if s.bytes.CompareAndSwap(used, used+n) {
			return nil
		}
	}
}

// quotaLeft returns the unused bytes of the quota, and whether there is a quota.
func (s *Store) quotaLeft() (bytes uint64, limited bool) {
	quota := s.quota.Load()
	return uint64(max(quota-s.bytes.Load()-s.scratchBytes.Load(), 0)), quota > 0
}
