package disk

import (
	"cmp"
	"syscall"
)

// blockSize returns the unit of the block counts in st. On Linux that is Frsize. Bsize is the
// preferred I/O size, which is far larger on some file systems, such as virtiofs.
func blockSize(st *syscall.Statfs_t) uint64 { return uint64(cmp.Or(st.Frsize, st.Bsize)) }
