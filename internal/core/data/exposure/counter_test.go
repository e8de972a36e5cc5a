package exposure

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

func TestAnswerIsReusedOnlyWhileItHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var counts, blocks atomic.Int64
		var members lifetime.Broadcast
		s := &counter{
			group: lifetime.NewGroup(), changed: members.Next,
			version: func() Version { return Version{Blocks: blocks.Load()} },
			compare: func(context.Context) (answer, error) {
				counts.Add(1)
				time.Sleep(time.Minute)
				return answer{}, nil
			},
		}
		writeDuringCount := func() {
			blocks.Add(1)
			s.current()
			blocks.Add(1)
		}
		for _, step := range []struct {
			name   string
			do     func()
			counts int64
		}{
			{"the start", func() {}, 1},
			{"no change", func() {}, 0},
			{"a write", func() { blocks.Add(1) }, 1},
			{"a write during a count", writeDuringCount, 2},
			{"a change of the members", members.Notify, 1},
			{"the longest reuse", func() { time.Sleep(maxReuse) }, 1},
		} {
			counts.Store(0)
			step.do()
			if _, err := s.serve(t.Context()); err != nil || counts.Load() != step.counts {
				t.Errorf("after %s: %d counts, %v; want %d", step.name, counts.Load(), err, step.counts)
			}
		}
	})
}
