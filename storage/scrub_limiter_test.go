package storage

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		p := newScrubLimiter(1 << 20)
		for range 5000 {
			if err := p.wait(t.Context(), 1<<10); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(start); took < 4800*time.Millisecond || took > 5*time.Second {
			t.Errorf("5000 KiB at 1 MiB/s took %v", took)
		}
		time.Sleep(time.Hour)
		start = time.Now()
		if err := p.wait(t.Context(), 1<<20); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took < 980*time.Millisecond {
			t.Errorf("after a rest, 1 MiB took %v", took)
		}
	})
}
