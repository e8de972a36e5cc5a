package placement

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// Only the failure detector can tell a dead node from one behind a slow link, because it sees every
// byte that arrives. A placement therefore takes its word on which nodes are live, and uses its own
// timeouts only to ask other nodes or to fail.
const (
	// silenceTimeout is how long a live node may send neither a reply nor a heartbeat before the
	// placement gives up on it. An overloaded failure detector needs 20 s to notice a hang.
	silenceTimeout = 30 * time.Second
	// maxPlacementRetries bounds the retries of one node. Their delays add up to about silenceTimeout.
	maxPlacementRetries = 9
)

// retryBackoff spaces the requests to a live node that could not be reached.
var retryBackoff = backoff.Policy{First: 50 * time.Millisecond}

// whySilent is the reason for giving up on a node after silenceTimeout.
const whySilent = "it is online but does not respond"

// SetNodes sets the live nodes. A node that is offline no longer counts, unless it returns. New
// nodes are left to the next placement.
func (p *Placement) SetNodes(now time.Time, alive []peer.ID) []effect.Effect {
	for _, n := range p.order {
		switch live := slices.Contains(alive, n.id); {
		case p.ended: // the result must not change
		case !live && !n.offline:
			n.offline = true
			p.drop(n, "it is offline")
		case live && n.offline:
			n.offline = false
			p.unreachable(now, n, "it was offline")
		}
	}
	return p.Tick(now)
}

// Alive records a heartbeat from a node that is working on a request.
func (p *Placement) Alive(now time.Time, id peer.ID) {
	n := p.nodes[id]
	if n == nil {
		return
	}
	if now.After(n.heard) { // a presumed heartbeat is in the past
		n.heard = now
	}
	if len(n.copying) > 0 {
		n.until = extended(n.until, now)
	}
}

// drop stops relying on a node. If it replies later, it must confirm its copies twice again.
func (p *Placement) drop(n *placementNode, why string) {
	n.gone, n.open, n.copying, n.retry = true, 0, nil, time.Time{}
	n.boot, n.verified = 0, nil
	p.why = fmt.Sprintf("node %s: %s", n.id, why)
}

// unreachable drops a live node, and plans to ask it again.
func (p *Placement) unreachable(now time.Time, n *placementNode, why string) {
	p.drop(n, why)
	if n.drops < maxPlacementRetries {
		n.retry = now.Add(retryBackoff.Delay(n.drops))
		n.drops++
	}
}

// dropUnresponsive gives up on nodes that have been silent for silenceTimeout.
func (p *Placement) dropUnresponsive(now time.Time) {
	for _, n := range p.order {
		if n.busy() && min(now.Sub(n.asked), now.Sub(n.heard)) >= silenceTimeout {
			p.drop(n, whySilent)
		}
	}
}

// retryDue asks unreachable nodes again what they hold.
func (p *Placement) retryDue(now time.Time) []effect.Effect {
	var out []effect.Effect
	for _, n := range p.order {
		if !n.retry.IsZero() && !n.retry.After(now) {
			n.retry, n.asked, n.open = time.Time{}, now, p.round
			out = append(out, p.request(n, effect.AskHeld, p.roots, nil))
		}
	}
	return out
}

// willRetry reports whether an unreachable node is still to be asked again.
func (p *Placement) willRetry() bool {
	return slices.ContainsFunc(p.order, func(n *placementNode) bool { return !n.retry.IsZero() })
}
