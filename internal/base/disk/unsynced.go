package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"golang.org/x/sync/errgroup"
)

const (
	// maxUnsynced limits the paths that wait for Sync, and so the time that it takes.
	maxUnsynced = 8192
	// parallelSyncs is the number of files that are synced at once, so that they share journal
	// commits and cache flushes.
	parallelSyncs = 16
)

// Unsynced tracks changed files below a directory, to flush them together later. Flushing the whole
// file system instead would also write out scratch files and the files of other programs.
//
// It is safe for concurrent use. A nil Unsynced tracks nothing.
type Unsynced struct {
	top string
	// Flush flushes one file or directory. Tests may replace it before the first change.
	Flush func(path string) error

	changing sync.RWMutex // held by each change, so that Sync covers those that began before it
	mu       sync.Mutex
	paths    map[string]struct{}
	failed   error // sticky, because the kernel reports a lost write only once
}

// NewUnsynced returns an Unsynced for the files below top.
func NewUnsynced(top string) *Unsynced {
	return &Unsynced{top: filepath.Clean(top), Flush: flush, paths: map[string]struct{}{}}
}

// Add tracks a file that was changed earlier.
func (u *Unsynced) Add(path string) {
	_ = u.Change(path, func() error { return nil }) // it fails only if the change does
}

// Change calls change, which writes or removes the file at path, and tracks the file and the
// directories above it. If too many files are waiting, it flushes this one itself.
func (u *Unsynced) Change(path string, change func() error) error {
	if u == nil {
		return change()
	}
	u.changing.RLock()
	defer u.changing.RUnlock()
	if err := change(); err != nil {
		return err
	}
	u.mu.Lock()
	waits := len(u.paths) < maxUnsynced
	if waits {
		u.paths[path] = struct{}{}
	}
	for dir := path; dir != u.top && dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		u.paths[dir] = struct{}{}
	}
	u.mu.Unlock()
	if !waits {
		u.flush(path)
	}
	return nil
}

// Sync flushes all changes that began before it. Once a flush has failed, it always fails. Calls
// must not overlap.
func (u *Unsynced) Sync() error {
	if u == nil {
		return nil
	}
	return u.flushEach(u.take())
}

// SyncTogether is like Sync, but flushes the whole file system of dir, where one call can do that. This is
// cheaper for many small files. All changes must be on that file system.
func (u *Unsynced) SyncTogether(dir string) error {
	if u == nil {
		return nil
	}
	paths := u.take()
	if f, err := os.Open(dir); err == nil {
		defer f.Close()
		if SyncFileSystem(f) == nil { // a failure may be about another program's file
			paths = nil
		}
	}
	return u.flushEach(paths)
}

// take returns the paths of all changes that have begun, and stops tracking them.
func (u *Unsynced) take() map[string]struct{} {
	u.changing.Lock()
	defer u.changing.Unlock()
	paths := u.paths
	u.paths = map[string]struct{}{}
	return paths
}

func (u *Unsynced) flushEach(paths map[string]struct{}) error {
	var group errgroup.Group
	group.SetLimit(parallelSyncs)
	for path := range paths {
		group.Go(func() error { u.flush(path); return nil })
	}
	_ = group.Wait() // flush records the errors
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.failed
}

func (u *Unsynced) flush(path string) {
	if err := u.Flush(path); err != nil {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.failed = err
	}
}

// flush flushes a file or directory, if it still exists. It avoids os.File.Sync, which on macOS
// empties the drive's cache for each file.
func flush(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // a parent may be unreadable
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	err = syscall.Fsync(int(f.Fd()))
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP) { // see SyncDir
		return nil
	}
	return err
}
