package voting

import (
	"context"
	"errors"
	"slices"
	"time"
)

// resignPoll is how often Resign looks at the progress of the upkeep.
const resignPoll = 5 * time.Millisecond

// The reasons why a node keeps its vote.
var (
	errNoSuccessor = errors.New("no other node can take them")
	errNoQuorum    = errors.New("too few of their voters are online")
)

// Resign gives up this node's vote, and returns when the next voters know that. The node then stays out until Resume.
// Upkeep must be running.
func (n *Node) Resign(ctx context.Context) error {
	n.lacksSuccessor.Store(false)
	n.setLeaving(true)
	if self := n.voter.Standing(); !self.Known.has(self.Self) {
		return nil
	}

	for {
		self, view := n.voter.Standing(), n.world.View()
		c := self.Known
		switch {
		case !c.has(self.Self):
			alive := filter(c.Nodes(), view.isAlive)
			isServed := func(rs Responses) bool { return slices.ContainsFunc(alive, rs.with(Done)) }
			if len(alive) == 0 || isServed(n.world.Ask(ctx, alive, &Request{Op: OpStatus, Epoch: c.Epoch}, voterWait, isServed)) {
				return nil
			}
		case self.isFenced() || !c.hasQuorum(view.isAlive):
			return errNoQuorum
		case n.lacksSuccessor.Load():
			return errNoSuccessor
		}
		if !n.world.Sleep(ctx, resignPoll) {
			return ctx.Err()
		}
	}
}

// Resume lets the node become a voter again.
func (n *Node) Resume() { n.setLeaving(false) }

func (n *Node) setLeaving(on bool) {
	n.voter.update(func(s *Standing) { s.Leaving = on })
	n.voter.cfg.Wake()
}
