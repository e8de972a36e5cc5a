package ranks

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// outageEvery is how often the leader checks that it reaches the other nodes.
	outageEvery = time.Second
	// minSleep is the gap between two checks from which the leader has been away itself.
	minSleep = 10 * time.Second
	// outageEcho is how long after an outage the scripts may still fail because of it. A node that wakes finds its
	// connections broken.
	outageEcho = 15 * time.Second
)

// outages tells whether a script's failure may be due to a node that was away, although that has returned in time
// to keep its rank. Its times are those of the wall clock, because the monotonic one stops in a sleep.
type outages struct {
	peers Peers
	nodes []peer.ID

	checked time.Time
	latest  time.Time // when a node was last found to be away
	rank    int       // of that node
	failed  time.Time // when the leader learned of the first failure
}

// check notes the nodes that are away now.
func (o *outages) check(now time.Time) {
	now = now.Round(0)
	hasSlept := !o.checked.IsZero() && now.Sub(o.checked) >= minSleep
	o.checked = now

	if hasSlept {
		o.latest, o.rank = now, 0
	} else if rank := slices.IndexFunc(o.nodes, o.peers.IsAway); rank >= 0 {
		o.latest, o.rank = now, rank
	}
}

// noteFailure notes that a script has failed.
func (o *outages) noteFailure(now time.Time) {
	o.check(now)
	if o.failed.IsZero() {
		o.failed = now.Round(0)
	}
}

// explainFailure reports whether a node was away shortly before the first failure, or since.
func (o *outages) explainFailure() bool {
	return !o.failed.IsZero() && o.latest.After(o.failed.Add(-outageEcho))
}
