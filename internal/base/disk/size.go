package disk

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// HasTrueSize reports whether path, which info describes, is a regular file whose size is that of its
// content. The files that the kernel generates, as in /proc and /sys, claim 0 bytes or one page,
// and take no space.
func HasTrueSize(path string, info fs.FileInfo) bool {
	size := info.Size()
	if !info.Mode().IsRegular() {
		return false
	}
	if size != 0 && size != int64(os.Getpagesize()) {
		return true
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Blocks > 0 {
		return true
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0) // an os.File would wait for data
	if err != nil {
		return true // the reader reports the error
	}
	defer unix.Close(fd)
	if n, err := unix.Pread(fd, make([]byte, size+1), 0); err == nil && int64(n) == size {
		return true
	}
	var now unix.Stat_t
	return unix.Fstat(fd, &now) == nil && now.Size != size // an ordinary file that is being written
}
