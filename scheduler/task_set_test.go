package scheduler

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/protocol"
)

func TestSkippedTasksChangeNoAnswer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, set, plain := drawPlan(t, 3*pageTasks), taskSet{}, map[protocol.Key]bool{}
		skip := func(k protocol.Key) bool { return plain[k] }
		for range 10 {
			first, present := rapid.IntRange(0, 2*pageTasks).Draw(t, "first"), rapid.Bool().Draw(t, "present")
			for i := range rapid.IntRange(1, pageTasks).Draw(t, "tasks") {
				set.set(protocol.Key{Index: first + i}, present)
				plain[protocol.Key{Index: first + i}] = present
			}
			limit := rapid.IntRange(1, pageTasks).Draw(t, "limit")
			if got, want := p.readyExcept(set, limit, skip), p.Ready(limit, skip); !slices.Equal(got, want) {
				t.Fatalf("got %v, want %v", got, want)
			}
		}

		for k := range plain {
			set.set(k, false)
		}
		if len(set) > 0 {
			t.Errorf("an empty set has %d pages", len(set))
		}
	})
}
