package subprocess

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/filetree"
)

// poolDirs are a pool's directories:
//
//	tasks/ID/     one pool's; its file "lock" is held while the process lives
//	tasks/ID/N    one task's private directory, or that of a child that confines commands
//
// All of a user's pools share the directory of compiled modules.
type poolDirs struct {
	cache string
	own   string
	lock  *os.File
	count atomic.Uint64
}

// openPoolDirs creates a pool's directories under dir, and removes those of pools whose process has
// exited.
func openPoolDirs(dir string) (*poolDirs, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	f := &poolDirs{}
	tasks := filepath.Join(dir, "tasks")
	if err = os.MkdirAll(tasks, 0o700); err == nil {
		tasks, err = filepath.EvalSymlinks(tasks) // once, so that no command has to
	}
	if err != nil {
		return nil, fmt.Errorf("creating the scratch directory: %w", err)
	}
	if f.cache, err = openCache(dir); err != nil {
		return nil, err
	}
	// This lock keeps other pools from removing the new directory as stale before it is locked.
	turn, err := lockFile(filepath.Join(dir, "lock"), true)
	if err != nil {
		return nil, err
	}
	defer turn.Close()
	removeStale(tasks)
	trimCache(f.cache)
	if f.own, err = os.MkdirTemp(tasks, ""); err != nil {
		return nil, fmt.Errorf("creating the scratch directory: %w", err)
	}
	f.lock, err = lockFile(filepath.Join(f.own, "lock"), true)
	return f, err
}

// next returns the path for a new directory in parent, or else in the pool's own. It does not create it.
func (f *poolDirs) next(parent string) string {
	return filepath.Join(cmp.Or(parent, f.own), strconv.FormatUint(f.count.Add(1), 10))
}

func (f *poolDirs) close() error {
	if f == nil {
		return nil
	}
	err := filetree.RemoveAll(f.own)
	return errors.Join(err, f.lock.Close())
}

// lockFile opens path and locks it until the file is closed. Unless wait is set, it fails if the
// lock is held, even by this process.
func lockFile(path string, wait bool) (*os.File, error) {
	how := syscall.LOCK_EX
	if !wait {
		how |= syscall.LOCK_NB
	}
	return disk.Lock(path, os.O_CREATE|os.O_RDWR, how)
}

// removeStale removes the directories of dead pools. Failures are retried by the next pool.
func removeStale(tasks string) {
	entries, _ := os.ReadDir(tasks)
	for _, e := range entries {
		own := filepath.Join(tasks, e.Name())
		lock, err := lockFile(filepath.Join(own, "lock"), false)
		if err != nil {
			continue
		}
		killByDir(own)
		_ = filetree.RemoveAll(own)
		lock.Close()
	}
}
