package placement

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

func TestTimeoutGrowsWithDistance(t *testing.T) {
	for trip, wait := range map[time.Duration]time.Duration{110 * time.Millisecond: 630 * time.Millisecond, time.Minute: timing.HeartbeatTimeout} {
		now, h := time.Unix(1e9, 0), NewHedge(1, []peer.ID{"silent", "next"}, 1)
		h.Tick(now)
		h.Alive(timing.PresumedSign(now, trip), "silent")
		if early, due := h.Tick(now.Add(wait-1)), h.Tick(now.Add(wait)); len(early) != 0 || len(due) != 1 {
			t.Errorf("at a round trip of %s, %v are asked before %s and %v then", trip, early, wait, due)
		}
	}
}
