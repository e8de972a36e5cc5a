//go:build unix

package machine

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// Writable creates and removes a file in dir. This is the only reliable way to detect read-only
// mounts, missing permissions and exhausted quotas.
func Writable(dir string) error {
	f, err := os.CreateTemp(dir, ".writable-")
	if err != nil {
		return fmt.Errorf("writing in %s: %w", dir, err)
	}
	_, err = f.Write([]byte{0})
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}

// MaxFiles returns the open file limit of this process.
func MaxFiles() (uint64, error) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0, fmt.Errorf("reading the open file limit: %w", err)
	}
	return uint64(limit.Cur), nil
}
