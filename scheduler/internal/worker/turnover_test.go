package worker

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
)

func TestTicketIsSoon(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		took, idle, running time.Duration // of the ended tasks, after those, and of the task in the slot
		waiting             []int         // the priorities of other tickets
		priority            int
		want                bool
	}{
		"short tasks":            {took: ms, want: true},
		"a short queue":          {took: 10 * ms, waiting: make([]int, 2), want: true},
		"a long queue":           {took: 10 * ms, waiting: make([]int, 10)},
		"long tasks":             {took: time.Second},
		"short tasks long ago":   {took: ms, idle: time.Second},
		"a task that goes on":    {took: ms, running: 60 * ms},
		"a high priority":        {took: ms, priority: 1},
		"a lower one that waits": {took: ms, waiting: []int{-1}},
	} {
		n := newGPUNode(t, 1)
		for range 20 {
			n.w.Ended(n.now, "ended", protocol.Key{}, c.took)
		}
		n.now = n.now.Add(c.idle)
		n.want(true, "running", oneSlot)
		n.now = n.now.Add(c.running)
		for i, priority := range c.waiting {
			n.offer(protocol.CID(rune('a'+i)), oneSlot, priority)
		}

		turn := protocol.Turn{Queue: protocol.ByPriority, Priority: c.priority}
		o := &protocol.Offer{Job: "call", Tasks: 1, Needs: oneSlot, Turn: turn}
		if got := effecttest.Sent[*protocol.Bid](t, n.w.Offered(n.now, "s", o, 0, "")).Ticket.Soon; got != c.want {
			t.Errorf("%s: Soon is %v", name, got)
		}
	}
}
