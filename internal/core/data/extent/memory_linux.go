package extent

import (
	"os"

	"golang.org/x/sys/unix"
)

// MemoryFile returns an empty file that no disk backs.
func MemoryFile() (*os.File, error) {
	const name = "meshnode-scratch"
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}
