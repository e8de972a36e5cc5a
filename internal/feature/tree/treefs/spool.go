package treefs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// resize accounts for a new size of the file's spool. It fails with ENOSPC if the spools would exceed
// Options.SpoolLimit. The caller holds f.content.
func (f *file) resize(size int64) error {
	growth := size - f.spoolSize
	total := f.t.spoolSize.Add(growth)
	if limit := f.t.spoolLimit; limit > 0 && growth > 0 && total > limit {
		f.t.spoolSize.Add(-growth)
		return fmt.Errorf("the files that are open for writing may have %d bytes: %w", limit, syscall.ENOSPC)
	}
	f.spoolSize = size
	return nil
}

const (
	// settlePoll is the interval at which Settle looks for writable handles.
	settlePoll = 2 * time.Millisecond
	// maxSettlePolls bounds the time that Settle waits while nothing is being saved.
	maxSettlePolls = int(30 * time.Second / settlePoll)
)

var errStillOpen = errors.New("a process still has a file open for writing")

// Settle saves all changes, and waits until the last writable handle is closed. The kernel may deliver
// the last writes to a mapped file, and then close it, after its process has exited.
func (t *FS) Settle(ctx context.Context) error {
	for range maxSettlePolls {
		last := !t.hasWriters()
		if err := t.Save(ctx); err != nil || last {
			return err
		}
		if !lifetime.Sleep(ctx, settlePoll) {
			return ctx.Err()
		}
	}
	return errStillOpen
}

func (t *FS) hasWriters() bool {
	open := t.filesBelow(t.root)
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(open, func(f *file) bool { return f.writers > 0 })
}
