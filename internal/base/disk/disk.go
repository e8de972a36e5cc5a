// Package disk reads, replaces, locks and flushes files, and measures free space. It also defines the
// errors of a store that cannot be written.
//
// Package storage exports ReplaceFile and the errors. They are declared here so that a package can
// use them without linking the store's database. All functions are safe for concurrent use.
package disk

import (
	"errors"
	"fmt"
	"io"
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

// ReadHead returns the first n bytes of a file, or all of a shorter one.
func ReadHead(path string, n int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, n))
}

// Lock opens a file with the given flags, and locks it until it is closed. A new file has mode 0600.
// The argument how is the operation of flock(2).
func Lock(path string, flags, how int) (*os.File, error) {
	f, err := os.OpenFile(path, flags, 0o600)
	if err != nil {
		return nil, err
	}
	for err = syscall.EINTR; err == syscall.EINTR; {
		err = syscall.Flock(int(f.Fd()), how)
	}
	if err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("locking %s: %w", path, err)
	}
	return f, nil
}

// IsAt reports whether path still names the open file f.
func IsAt(f *os.File, path string) bool {
	opened, err := f.Stat()
	named, gone := os.Stat(path)
	return err == nil && gone == nil && os.SameFile(opened, named)
}
