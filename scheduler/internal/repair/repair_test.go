package repair

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestNextReturnsFewestCopiesFirst(t *testing.T) {
	const groups = 100
	now := time.Unix(1e9, 0)
	for _, limit := range []int{1, 7, groups + 1} {
		r := NewRepair(now, RepairConfig{Self: "self"})
		r.boots["self"] = 1
		var want []string
		for i := range groups {
			copies := i / 10
			key := fmt.Sprint(i%10, "-", 9-copies)
			r.queue[key] = &repairGroup{Key: key, priority: RepairRoutine, fewest: copies}
			want = append(want, key)
		}

		for round := range slices.Chunk(want, limit) {
			if got := r.Next(now, RepairRoutine, limit); !slices.Equal(got, round) {
				t.Fatalf("limit %d: got %q, want %q", limit, got, round)
			}
		}
	}
}
