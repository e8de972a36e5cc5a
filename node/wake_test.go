package node

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func TestNodeThatSleptIsNoStewardAtOnce(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	startIn(t, n, protocol.DefaultRegion, Config{})
	eventually(t, "they know each other", func() bool { return len(n.storingIn("")) == 2 })
	id := hangingJob(t, n)
	l := n.loop
	eventually(t, "it says that it looks after the job, and no longer once it has slept", func() (holds bool) {
		l.do(t.Context(), func(time.Time) {
			j, before, after := l.jobs[id], pings{}, pings{}
			if j == nil || !l.pingFellows(before, j) || len(before) < 2 {
				return
			}
			l.stepped = l.stepped.Add(-sleptAfter)
			l.now()
			l.pingFellows(after, j)
			holds = len(after) == 0 && !j.steward.Acting()
		})
		return holds
	})
}
