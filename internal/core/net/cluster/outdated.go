package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// maxOutdatedNamed bounds the members that an error names.
const maxOutdatedNamed = 5

// Readers returns the given members whose release can read a manifest. All can, except that of a call with a delay
// or a backoff.
func (c *Cluster) Readers(m *protocol.Manifest, ids []peer.ID) []peer.ID {
	if _, someMayFail := m.ReadersNeed(); !someMayFail {
		return ids
	}
	unable := c.nonReaders(m)
	return slices.DeleteFunc(slices.Clone(ids), func(id peer.ID) bool { return unable[id] != "" })
}

// nonReaders returns the names of the members that are known not to read a manifest.
func (c *Cluster) nonReaders(m *protocol.Manifest) map[peer.ID]string {
	names := map[peer.ID]string{}
	for _, member := range c.Members() {
		if n := c.Node(member); n.CannotRead(m) {
			names[member.ID] = cmp.Or(member.Name, member.ID.String())
		}
	}
	return names
}

// CheckReaders fails with api.ErrOldMembers if a live storing member cannot read a manifest.
func (c *Cluster) CheckReaders(ctx context.Context, m *protocol.Manifest) error {
	if _, someMayFail := m.ReadersNeed(); !someMayFail {
		return nil
	}
	storing := c.Storing()
	c.Probe(ctx, slices.DeleteFunc(c.Others(storing), c.Wire.Identified), DiscoverWait)
	c.Discover(ctx) // only its labels tell a member's level

	var names []string
	for id, name := range c.nonReaders(m) {
		if slices.Contains(storing, id) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	option := "delay"
	if m.BacksOff() {
		option = "backoff"
	}
	return fmt.Errorf("%w (%s), which cannot coordinate a call with a %s; update meshnode there and restart it, or stop that node",
		api.ErrOldMembers, quantity.JoinUpTo(names, ", ", maxOutdatedNamed), option)
}

// AllHave reports whether all the given members are known to have a feature that has a label.
func (c *Cluster) AllHave(f protocol.Feature, ids []peer.ID) bool {
	found := 0
	for _, member := range c.Members() {
		if !slices.Contains(ids, member.ID) {
			continue
		}
		if has, _ := c.capabilitiesOf(member); protocol.ByLabels(has.Labels).Has(f) {
			found++
		}
	}
	return found == len(ids)
}
