package clustertest

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/mark"
)

// loadMarks returns the marks of one boot of a member. A new mark reaches all running members at once.
func (c *Mesh) loadMarks(m *Member, r *record) *mark.Set {
	c.t.Helper()
	marks, err := mark.Load(mark.Config{
		Dir: datadir.Dir(r.marksDir), Key: r.key, Logger: m.Logger, IsMember: func(peer.ID) bool { return true },
		Self: mark.Mark{Mesh: c.records[0].ID, Node: r.ID, Name: r.Name, Region: r.Region, Portable: c.cfg.Portable[m.Index]},
		Changed: func(own bool) {
			if own {
				c.exchangeMarks(m)
			}
			c.changed.Notify()
		},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return marks
}

// exchangeMarks merges the marks of a member with those of the other running members.
func (c *Mesh) exchangeMarks(m *Member) {
	var others []*mark.Set
	c.mu.Lock()
	for _, r := range c.records {
		if other := r.current; other != nil && other != m && other.Group.Err() == nil {
			others = append(others, other.Cluster.Marks())
		}
	}
	c.mu.Unlock()

	own := m.Cluster.Marks()
	for _, theirs := range others {
		own.Add(theirs.MissingFrom(own.Sums()))
		theirs.Add(own.MissingFrom(theirs.Sums()))
	}
}
