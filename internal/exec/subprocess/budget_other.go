//go:build unix && !linux

package subprocess

import "syscall"

// Without /proc, memory is not measured, so a Budget evicts nothing.

func preferOOMKill() {}

func processMemory(int) int64 { return 0 }

func descendantMemory(int, int64) int64 { return 0 }

func availableMemory() (bytes int64, known bool) { return 0, false }

// blockSize returns the unit of a file system's block counts.
func blockSize(st *syscall.Statfs_t) int64 { return int64(st.Bsize) }
