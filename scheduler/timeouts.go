package scheduler

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// timeouts determine how soon a coordinator offers a task that a silent node may still be running.
// A node that the failure detector declares dead loses its tasks at once, except as silentHolders says.
type timeouts struct {
	claim    time.Duration // the lifetime of a claim
	award    time.Duration // see awardGrace
	takeover time.Duration // see takeoverWait
}

// timeoutsOf returns a job's timeouts. A second run of an ordinary task is cheap, but a script may
// run for days and have side effects. Its timeouts therefore outlast a stall of a busy worker, and
// the time that workers need to notice a new coordinator.
func timeoutsOf(m *protocol.Manifest) timeouts {
	if !m.Service.IsZero() {
		return serviceTimeouts
	}
	if m.Policy.Script {
		return timeouts{claim: protocol.Grace, award: 10 * time.Second, takeover: 5 * time.Second}
	}
	return timeouts{claim: protocol.ClaimTTL, award: awardGrace, takeover: takeoverWait}
}

// backoff returns the first delay doubled n times, up to a limit. It stops doubling after eight
// times, so that it cannot overflow.
func backoff(first time.Duration, n int, limit time.Duration) time.Duration {
	return min(first<<min(n, 8), limit)
}

// silentHolders returns the offline nodes that keep their claims on scripts until the claims expire.
// The failure detector gives up on a silent node within seconds, and so short a stall or outage must
// not restart a script.
func (t *claimTracker) silentHolders(nodes []Node, alive map[peer.ID]bool) map[peer.ID]bool {
	if !t.plan.Manifest.Policy.Script {
		return nil
	}
	silent := map[peer.ID]bool{}
	for i := range nodes {
		n := &nodes[i]
		holdsClaims := len(t.primary.by[n.ID]) > 0
		if !alive[n.ID] && n.Silent && holdsClaims {
			silent[n.ID] = true
		}
	}
	return silent
}
