//go:build !linux

package daemon

import (
	"os"
	"syscall"
)

// newStateFile returns a file without a name, on the disk of dir.
func newStateFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "handover-")
	if err != nil {
		return nil, err
	}
	return f, os.Remove(f.Name())
}

// openExecutable opens this program. It must be called before the file is replaced on disk.
func openExecutable() (fd int, err error) {
	path, err := os.Executable()
	if err != nil {
		return -1, err
	}
	return syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
}
