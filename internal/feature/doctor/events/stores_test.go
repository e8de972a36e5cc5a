package events

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk/budget"
)

func TestFullStoreIsReportedOnce(t *testing.T) {
	const mib, capacity = 1 << 20, 512 // its reserve is 32 MiB
	var marks meshMarks
	for i, step := range []struct{ free, events int }{{100, 0}, {35, 1}, {0, 0}, {-1, 0}, {50, 0}, {35, 0}, {70, 0}, {35, 1}} {
		p := member{id: "a"}
		if step.free >= 0 { // otherwise it is offline
			p.space = budget.Balance{Used: int64(capacity-step.free) * mib, Free: int64(step.free) * mib}
		}
		if got := marks.fullStores(time.Now(), []member{p}); len(got) != step.events {
			t.Errorf("step %d, with %d MiB free: got %v, want %d events", i, step.free, got, step.events)
		}
	}
}
