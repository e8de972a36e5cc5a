package voting

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// announcer is the state of Node.Announce.
type announcer struct {
	announced Epoch
	told      map[peer.ID]uint64 // the boots of the live members that know it
	misses    int
}

// Announce tells the live members of the newest epoch, if this node is its first live voter. That includes members
// which were away, so it is also how two foundings meet. It is called like Upkeep, and may run beside it.
func (n *Node) Announce(ctx context.Context) time.Duration {
	self := n.voter.Standing()
	if !self.Holds() || slices.Index(filter(self.Known.Nodes(), n.world.View().isAlive), n.id) != 0 {
		n.told = nil
		return Idle
	}
	view := n.world.View()
	if n.told == nil || n.announced != self.Known.Epoch {
		n.announcer = announcer{announced: self.Known.Epoch, told: map[peer.ID]uint64{}}
	}
	maps.DeleteFunc(n.told, func(id peer.ID, boot uint64) bool {
		m := view.member(id)
		return !m.IsAlive || m.Boot != boot
	})

	untold := view.where(func(m Member) bool {
		_, isTold := n.told[m.ID]
		canHear := m.IsAlive && !m.Outdated
		return canHear && !isTold && m.ID != n.id
	})
	rs := n.world.Ask(ctx, untold, &Request{Op: OpStatus}, voterWait, nil)
	wait := Idle
	for _, id := range untold {
		if rs[id] == nil {
			wait = failureBackoff.Delay(n.misses)
		} else {
			n.told[id] = view.member(id).Boot
		}
	}
	n.misses++
	if wait == Idle {
		n.misses = 0
	}
	return wait
}
