package content

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPlacementsAdaptToTheLink(t *testing.T) {
	for name, c := range map[string]struct {
		size           int64
		trips, sending time.Duration // of one segment; the link sends one at a time
		least, most    int
	}{
		"long":           {1 << 20, time.Second, time.Millisecond, maxPlacing, maxPlacing},
		"slow":           {1 << 20, time.Millisecond, time.Second, minPlacing, minPlacing + 1},
		"large segments": {maxPlacingBytes / 8, time.Second, time.Millisecond, 8, 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPlacements()
			link := make(chan struct{}, 1)
			peak := 0
			for range 100 {
				p.start(c.size, func() {
					time.Sleep(c.trips)
					link <- struct{}{}
					time.Sleep(c.sending)
					<-link
				})
				peak = max(peak, p.running)
			}
			p.wait()
			if peak < c.least || peak > c.most {
				t.Errorf("%s: %d placements at once, want %d to %d", name, peak, c.least, c.most)
			}
		})
	}
}
