package placement

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// This file lets the simulator in package scheduler break the rules of a placement on purpose. It has functions
// and not methods, which the aliases of the machines would make public.

// TrustOneReply makes a commit count every copy that a node has confirmed once.
func TrustOneReply(c *Commit) {
	for _, n := range c.place.order {
		if n.holds != nil {
			n.verified = n.holds
		}
	}
}

// IsQuiet reports whether a Commit or a Settlement has had no reply from a node by the given time, or has seen it
// go offline. It returns false for any other machine.
func IsQuiet(machine any, by time.Time, id peer.ID) bool {
	var p *Placement
	switch m := machine.(type) {
	case *Commit:
		p = m.place
	case *Settlement:
		p = m.place
	default:
		return false
	}
	n := p.nodes[id]
	return n != nil && (n.offline || p.silent(by, id))
}
