package storage

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

// TestSyncGroupCoversEveryWrite checks that no caller is served by a flush that has missed its write, and that
// callers do share flushes.
func TestSyncGroupCoversEveryWrite(t *testing.T) {
	const callers, rounds = 16, 200
	var g syncGroup
	var written, flushed atomic.Int64
	flush := func() error {
		upTo := written.Load()
		runtime.Gosched() // others write meanwhile
		flushed.Store(upTo)
		return nil
	}

	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for range rounds {
				write := written.Add(1)
				if err := g.do(flush); err != nil || flushed.Load() < write {
					t.Errorf("write %d returned when %d were flushed: %v", write, flushed.Load(), err)
				}
			}
		})
	}
	wg.Wait()
	if flushes := g.begun.Load(); flushes >= callers*rounds {
		t.Errorf("%d writes took %d flushes", callers*rounds, flushes)
	}

	errDisk := errors.New("disk error")
	if err := g.do(func() error { return errDisk }); !errors.Is(err, errDisk) {
		t.Errorf("a failed flush returned %v", err)
	}
}
