//go:build unix

package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// lockName is the lock file in a store's directory.
const lockName = "store.lock"

// InUse reports whether a process has the store in dir open. It does not create a store. It takes
// the lock for an instant, so call it only for a node that appears to be stopped.
func InUse(dir string) (bool, error) {
	switch f, err := disk.Lock(filepath.Join(dir, lockName), os.O_RDONLY, syscall.LOCK_SH|syscall.LOCK_NB); {
	case err == nil:
		_ = unlockFile(f) // it was only read
	case errors.Is(err, syscall.EWOULDBLOCK):
		return true, nil
	case !errors.Is(err, fs.ErrNotExist):
		return false, fmt.Errorf("testing the store's lock: %w", err)
	}
	return false, nil
}

// lockFile locks the file at path. The lock is released by unlockFile, or when the process
// exits. The file is never removed, because two processes could then lock different files with the
// same name.
func lockFile(path string) (*os.File, error) {
	f, err := disk.Lock(path, os.O_RDWR|os.O_CREATE, syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, ErrInUse
	}
	return f, err
}

// unlockFile releases the lock and closes the file. Closing alone is not enough: a child process shares
// the lock from its fork to its exec, so a store that is reopened at once could appear to be in use.
func unlockFile(f *os.File) error {
	return errors.Join(syscall.Flock(int(f.Fd()), syscall.LOCK_UN), f.Close())
}
