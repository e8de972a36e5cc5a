package storage

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// flushAfter is how long a write may wait for an fsync, and so how much a power failure can
	// lose.
	flushAfter = 600 * time.Millisecond
	// flushShare limits the time spent flushing. After a flush that took t, the next waits for
	// flushShare*t, so that useful work has priority on a slow disk.
	flushShare = 6
)

// flusher calls a function shortly after touch is called. The calls never overlap.
type flusher struct {
	flush   func()
	touches atomic.Uint64

	mu      sync.Mutex
	timer   *time.Timer // armed while there is something to flush
	running sync.WaitGroup
	next    time.Time // earliest time of the next flush
	stopped bool
}

func newFlusher(flush func()) *flusher { return &flusher{flush: flush} }

// touch schedules a flush.
func (f *flusher) touch() {
	f.touches.Add(1)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.timer != nil || f.stopped {
		return
	}
	f.running.Add(1)
	f.timer = time.AfterFunc(max(flushAfter, time.Until(f.next)), f.fire)
}

func (f *flusher) fire() {
	defer f.running.Done()
	f.mu.Lock()
	f.timer = nil // later writes need another flush
	start := time.Now()
	f.next = start.Add(time.Hour) // no other flush starts while this one runs
	f.mu.Unlock()

	f.flush()

	f.mu.Lock()
	defer f.mu.Unlock()
	f.next = time.Now().Add(lifetime.RestFor(flushShare, time.Since(start)))
	if f.timer != nil && f.timer.Stop() {
		f.timer.Reset(max(flushAfter, time.Until(f.next)))
	}
}

// stop performs any pending flush immediately and returns when none is running.
func (f *flusher) stop() {
	f.mu.Lock()
	f.stopped = true
	pending := f.timer != nil && f.timer.Stop()
	f.mu.Unlock()
	if pending {
		f.running.Done()
	}
	f.running.Wait()
	if pending {
		f.flush()
	}
}
