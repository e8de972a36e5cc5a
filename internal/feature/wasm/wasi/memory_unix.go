//go:build unix

package wasi

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/core/task/resource"
)

// reserve reserves an address range without committing memory.
func reserve(size uint64) ([]byte, error) {
	if size == 0 {
		return nil, nil
	}
	b, err := unix.Mmap(-1, 0, int(size), unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return nil, fmt.Errorf("reserving %s of addresses: %w", resource.FormatBytes(int64(size)), err)
	}
	return b, nil
}

// commit makes b, a prefix of a reserved range, accessible. New pages read as zero.
func commit(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	return unix.Mprotect(b, unix.PROT_READ|unix.PROT_WRITE)
}

func release(b []byte) {
	if len(b) > 0 {
		_ = unix.Munmap(b)
	}
}
