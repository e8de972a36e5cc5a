package socketpath

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// In returns a path to a socket in dir that fits the kernel's length limit. The path is valid
// until release is called. A long path is shortened through a file descriptor for the directory.
func In(dir, name string) (path string, release func(), err error) {
	full := filepath.Join(dir, name)
	if len(full) <= maxLength {
		return full, func() {}, nil
	}
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", nil, &os.PathError{Op: "open", Path: dir, Err: err}
	}
	path = fmt.Sprintf("/proc/self/fd/%d/%s", fd, name)
	return path, func() { _ = unix.Close(fd) }, nil
}
