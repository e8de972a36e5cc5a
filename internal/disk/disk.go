// Package disk replaces and flushes files, and defines the errors of a store that cannot be written.
//
// Package storage exports ReplaceFile and the errors. They are declared here so that a package can
// use them without linking the store's database. All functions are safe for concurrent use.
package disk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

var (
	// ErrFull means that the disk is full or the quota is exhausted.
	ErrFull = errors.New("the disk is full: free some space, or use a directory on another disk")
	// ErrClosed means that the store was closed.
	ErrClosed = errors.New("the store is closed")
)

// ReplaceFile writes a file with mode 0600 atomically, so that a crash leaves either the old or the
// new content. If sync is set, the same holds for a power failure, and the file is on disk when
// ReplaceFile returns.
func ReplaceFile(path string, data []byte, sync bool) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*") // mode 0600
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil && sync {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	if !sync {
		return nil
	}
	return SyncDir(filepath.Dir(path))
}

// SyncDir flushes a directory's entries to disk. Without it, a power failure after a rename may
// leave neither the old nor the new file.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	err = dir.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP) { // some file systems cannot sync a directory
		err = nil
	}
	return errors.Join(err, dir.Close())
}
