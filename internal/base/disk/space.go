package disk

import (
	"fmt"
	"math"
	"syscall"
)

// Space is the capacity of a file system, in bytes.
type Space struct {
	Free  int64 // available to this process
	Total int64
	// Files is the number of files that can still be created.
	Files int64
}

// SpaceOf returns the capacity of the file system that holds dir.
func SpaceOf(dir string) (Space, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return Space{}, fmt.Errorf("reading the free space of %s: %w", dir, err)
	}
	block := int64(blockSize(&st))
	space := Space{Free: int64(st.Bavail) * block, Total: int64(st.Blocks) * block, Files: int64(min(uint64(st.Ffree), math.MaxInt64))}
	if st.Files == 0 { // the file system has no inode limit
		space.Files = math.MaxInt64
	}
	return space, nil
}
