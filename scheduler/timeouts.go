package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// timeouts determine how soon a coordinator offers a task that a silent node may still be running.
// A node that the failure detector declares dead loses its tasks at once, whatever these are.
type timeouts struct {
	claim    time.Duration // the lifetime of a claim
	award    time.Duration // see awardGrace
	takeover time.Duration // see takeoverWait
}

// timeoutsOf returns a job's timeouts. A second run of an ordinary task is cheap, but a script may
// run for days and have side effects. Its timeouts therefore outlast a stall of a busy worker, and
// the time that workers need to notice a new coordinator.
func timeoutsOf(m *protocol.Manifest) timeouts {
	if m.Policy.Script {
		return timeouts{claim: 30 * time.Second, award: 10 * time.Second, takeover: 5 * time.Second}
	}
	return timeouts{claim: protocol.ClaimTTL, award: awardGrace, takeover: takeoverWait}
}
