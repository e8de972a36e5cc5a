package duplicate

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// TestRegistry checks that consecutive runs count as one node, and alternating runs as two.
func TestRegistry(t *testing.T) {
	var r registry
	now := time.Unix(1e9, 0)
	says := func(p peer.ID, boot uint64) int {
		now = now.Add(time.Second)
		answer, _ := r.record(p, presence{Boot: boot}, now)
		return len(answer.Others)
	}
	for i, boot := range []uint64{1, 1, 2, 2, 3, 3, 3, 4, 5, 6} {
		if says("restarts", boot) != 0 {
			t.Errorf("run %d (step %d) was reported as a duplicate", boot, i)
		}
	}
	for i, want := range []int{0, 0, 1, 1, 1, 1} {
		if got := says("twins", uint64(i%2+1)); got != want {
			t.Errorf("step %d: %d other runs, want %d", i, got, want)
		}
	}
	if duplicates := r.duplicates(now); len(duplicates) != 1 || len(duplicates["twins"]) != 2 {
		t.Errorf("duplicates are %v", duplicates)
	}
	if got := says("twins", 3); got != 0 {
		t.Errorf("a new run was told of %d duplicates", got)
	}
	now = now.Add(duplicateTTL)
	if says("twins", 1); len(r.duplicates(now)) != 0 {
		t.Errorf("after one run ended, the duplicates are %v", r.duplicates(now))
	}
	now = now.Add(2 * presenceTTL)
	if got := says("twins", 2); got != 0 || len(r.duplicates(now)) != 0 {
		t.Errorf("after one run ended, the other was told of %d duplicates", got)
	}
}
