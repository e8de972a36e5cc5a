package daemon

import (
	"os"

	"golang.org/x/sys/unix"
)

// newStateFile returns a file without a name. It is in memory, because the disk may be full.
func newStateFile(string) (*os.File, error) {
	fd, err := unix.MemfdCreate("handover", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "handover"), nil
}

// openExecutable opens this program, even if it has been replaced on disk, or cannot be read.
func openExecutable() (fd int, err error) {
	return unix.Open("/proc/self/exe", unix.O_PATH|unix.O_CLOEXEC, 0)
}
