package voting

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Outlook says whether the keys work, and what they depend on.
type Outlook struct {
	Config *Config // nil before the first founding
	// Needed holds the offline nodes for which the keys wait. Critical holds the voters whose failure would stop them.
	Needed, Critical []peer.ID
	// IsLost means that the voters of Config will never have a quorum again.
	IsLost bool
	// Awaited holds the members that delay the migration of keys that are still among the entries.
	Awaited []peer.ID
	// Rivals holds the voters of each of several foundings that have diverged.
	Rivals [][]peer.ID
}

// Presume returns the Outlook that the view and the last upkeep show. It sends nothing.
func (n *Node) Presume() Outlook {
	self, lost := n.voter.Standing(), Responses{}
	if s := n.examined.Load(); s != nil && s.config == self.Known {
		for id, r := range s.status {
			if r.hasLostVote() {
				lost[id] = &Response{Verdict: r.Verdict}
			}
		}
	}
	return outlookOf(self, lost, n.world.View())
}

// Examine asks the live storing members, and returns the Outlook.
func (n *Node) Examine(ctx context.Context) Outlook {
	for {
		known, view := n.voter.Known(), n.world.View()
		to := filter(union(view.storing(), known.Nodes()), view.isAlive)
		rs := n.world.Ask(ctx, to, &Request{Op: OpStatus, Epoch: known.epoch()}, voterWait, nil)
		if self := n.voter.Standing(); self.Known == known {
			return outlookOf(self, rs, view)
		}
	}
}

func outlookOf(self *Standing, rs Responses, view *View) Outlook {
	c := self.Known
	o := Outlook{Config: c, Needed: neededBy(c, rs, view), IsLost: c != nil && c.isLost(rs, view)}
	if self.Legacy && !self.HasLeftEntries() {
		return Outlook{Awaited: union(o.Needed, view.outdated())}
	}

	if _, err := sourceOf(rs.standings()); err != nil {
		for _, s := range filter(rs.standings(), (*Standing).Holds) {
			if nodes := s.Known.Nodes(); !slices.ContainsFunc(o.Rivals, func(r []peer.ID) bool { return slices.Equal(r, nodes) }) {
				o.Rivals = append(o.Rivals, nodes)
			}
		}
	}
	votes := func(id peer.ID) bool { return view.isAlive(id) && !rs[id].hasLostVote() }
	if c != nil && c.hasQuorum(votes) {
		o.Critical = filter(c.Nodes(), func(failed peer.ID) bool {
			return !c.hasQuorum(func(id peer.ID) bool { return id != failed && votes(id) })
		})
	}
	return o
}

// neededBy returns the offline nodes for which the keys wait, given some responses in the epoch c, which may be nil.
func neededBy(c *Config, rs Responses, view *View) []peer.ID {
	if c == nil || c.isLost(rs, view) {
		return filter(participants(c, rs.standings(), view), view.isOffline)
	}
	if c.hasQuorum(func(id peer.ID) bool { return view.isAlive(id) && !rs[id].hasLostVote() }) {
		return nil
	}
	return filter(filter(c.deciders(), view.remains), view.isOffline)
}
