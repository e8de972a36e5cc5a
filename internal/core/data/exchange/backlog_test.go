package exchange

import (
	"testing"
	"time"
)

func TestBacklog(t *testing.T) {
	var b backlog
	now := time.Unix(1e9, 0)
	for range 1000 {
		now = now.Add(100 * time.Millisecond)
		if b.add(now, 1000); b.significant(now) {
			t.Fatal("a trickle of manifests counts as congestion")
		}
	}
	b.add(now, 1<<30)
	if !b.significant(now.Add(maxBacklog/2)) || b.significant(now.Add(maxBacklog)) {
		t.Errorf("a large transfer leaves a backlog of %s, want %s", b.empty.Sub(now), maxBacklog)
	}
}
