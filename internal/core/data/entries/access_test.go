package entries

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestRetryOutlastsSlowAttempts(t *testing.T) {
	nodes, _ := newRegion(t, 1)
	e := nodes[0]
	e.cfg.Over = func() error { return nil }

	for _, tt := range []struct {
		name      string
		attempt   time.Duration
		silentFor time.Duration
		want      error
	}{
		{"replaced after two timeouts", 11 * time.Second, 25 * time.Second, nil},
		{"never replaced", 11 * time.Second, time.Minute, scheduler.ErrNotReached},
		{"busy for a moment", 0, 9 * time.Second, nil},
		{"refusing at once", 0, 12 * time.Second, scheduler.ErrNotReached},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := e.retry(t.Context(), protocol.SpaceFiles, func() error {
				time.Sleep(tt.attempt)
				if time.Since(began) < tt.silentFor {
					return scheduler.ErrNotReached
				}
				return nil
			})
			if !errors.Is(err, tt.want) {
				t.Errorf("%s: the error is %v, want %v", tt.name, err, tt.want)
			}
		})
	}
}

func TestWriteCountsOnlyFlushedCopies(t *testing.T) {
	replicas, _ := newRegion(t, 3)
	var flushed atomic.Int32
	for _, e := range replicas {
		e.server.flush = func() error {
			time.Sleep(50 * time.Millisecond) // a busy disk
			if _, _, err := e.store.Get(key("k")); err == nil {
				flushed.Add(1)
			}
			return nil
		}
	}

	_, err := replicas[0].Put(t.Context(), key("k"), []byte("value"))
	if copies := flushed.Load(); err != nil || copies < 2 {
		t.Errorf("the write has returned with %d flushed copies of 3: %v", copies, err)
	}
}
