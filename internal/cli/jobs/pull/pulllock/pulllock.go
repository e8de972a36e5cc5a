// Package pulllock keeps the commands of one user from pulling the same layer at once. That only saves a transfer,
// so a command may pull without the lock. A Lock belongs to one goroutine.
package pulllock

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// lockPoll is how often a command checks whether another has finished a layer.
	lockPoll = 100 * time.Millisecond
	// beatEvery bounds how often the holder of a lock shows that it makes progress.
	beatEvery = time.Second
	// StallTimeout is how long a command waits for a holder that makes none.
	StallTimeout = 10 * time.Second
)

// ErrStalled means that the holder of a lock is stopped or stuck.
var ErrStalled = errors.New("the other command makes no progress")

// Lock is the lock on a file. The zero value holds nothing.
//
// The holder shows its progress in the file's modification time. Waiters look only for a change of that time,
// because on a shared home directory it comes from another clock.
type Lock struct {
	file     *os.File
	lastBeat time.Time
}

// Acquire waits until no other command holds the file, and calls waiting at each look while one does. It fails with
// ErrStalled, or if ctx ends. If the file cannot be locked at all, it succeeds and holds nothing.
func (l *Lock) Acquire(ctx context.Context, path string, waiting func()) error {
	_ = os.MkdirAll(filepath.Dir(path), 0o700)
	var modified time.Time
	progressed := time.Now()
	for {
		file, err := disk.Lock(path, os.O_RDWR|os.O_CREATE, syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			l.file = file
			l.Beat()
			return nil
		}
		if info, err := os.Stat(path); err == nil && !info.ModTime().Equal(modified) {
			modified = info.ModTime()
			progressed = time.Now()
		}
		if time.Since(progressed) >= StallTimeout {
			return ErrStalled
		}
		waiting()
		if !lifetime.Sleep(ctx, lockPoll) {
			return context.Cause(ctx)
		}
	}
}

// Beat tells the waiters that the pull makes progress.
func (l *Lock) Beat() {
	if l.file == nil || time.Since(l.lastBeat) < beatEvery {
		return
	}
	l.lastBeat = time.Now()
	_ = os.Chtimes(l.file.Name(), time.Time{}, l.lastBeat) // otherwise they pull the layer too
}

// Release lets the next command pull.
func (l *Lock) Release() {
	if l.file != nil {
		l.file.Close()
	}
}
