package cluster

import (
	"cmp"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Portable reports whether a member of any region has stated that it may sleep or leave at any time. The
// member need not be online.
func (c *Cluster) Portable(id peer.ID) bool { return c.Marks().Portables()[id] }

// PortableCoordinators returns the nodes that rank last as coordinators. The caller must not change the set.
func (c *Cluster) PortableCoordinators() scheduler.Portables { return c.Marks().Portables() }

// Missing returns all members of this region that are not live and are expected back, sorted by ID. Only
// those that have drained or were removed are not. Unlike Absent, it includes the members whose capabilities
// were never known, which have no cores.
func (c *Cluster) Missing() []scheduler.Node {
	alive := c.Alive()
	ids, _ := c.Roll()
	ids = slices.DeleteFunc(ids, func(id peer.ID) bool {
		return id == c.ID() || slices.Contains(alive, id) || c.Marks().Of(id).Drained
	})
	if len(ids) == 0 {
		return nil
	}

	listed := map[peer.ID]view.Member{}
	for _, m := range slices.Concat(c.Members(), c.Away()) {
		listed[m.ID] = m
	}
	var out []scheduler.Node
	for _, id := range ids {
		m, found := listed[id]
		if !found {
			m = view.Member{ID: id, State: view.StateAway}
		}
		n, _ := c.offlineNode(m)
		out = append(out, n)
	}
	return out
}

// offlineNode returns a member that is not live as the scheduler sees it, and whether its capabilities
// are known.
func (c *Cluster) offlineNode(m view.Member) (_ scheduler.Node, known bool) {
	has, known := c.lastCapabilities(m)
	if !known {
		has = protocol.Needs{}
	}
	has.Name = cmp.Or(m.Name, c.Marks().Of(m.ID).Name, has.Name)
	return scheduler.Node{
		ID: m.ID, Slots: has.Cores, Has: has, Offline: true, Silent: m.State != view.StateAway && !c.Exited(m.ID),
		NoWork: !c.HasRole(m.ID, protocol.RoleWork), NoStore: !c.HasRole(m.ID, protocol.RoleStore),
		NoSubmit: !c.HasRole(m.ID, protocol.RoleSubmit), Portable: c.Portable(m.ID),
	}, known
}
