package result

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// createUnnamed is a createFunc whose file has no name until it is linked, if the file system
// supports that.
func createUnnamed(path string, mode os.FileMode) (*os.File, func() error, error) {
	f, err := os.OpenFile(sibling(path, "."), os.O_WRONLY|unix.O_TMPFILE, mode)
	if err != nil {
		return createNamed(path, mode)
	}
	return f, func() error {
		// Linking the descriptor itself, with AT_EMPTY_PATH, needs privileges.
		return unix.Linkat(unix.AT_FDCWD, fmt.Sprint("/proc/self/fd/", f.Fd()), unix.AT_FDCWD, path, unix.AT_SYMLINK_FOLLOW)
	}, nil
}
