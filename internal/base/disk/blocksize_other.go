//go:build unix && !linux

package disk

import "syscall"

// blockSize returns the unit of the block counts in st. On macOS and the BSDs that is Bsize.
func blockSize(st *syscall.Statfs_t) uint64 { return uint64(st.Bsize) }
