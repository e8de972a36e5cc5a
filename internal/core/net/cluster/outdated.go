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

// outdated reports whether a member is known to run a release that cannot read protocol.ManifestCoordinated.
// That is known from the first connection on, which a coordinator makes to all its fellows.
func (c *Cluster) outdated(id peer.ID) bool {
	identified := id != c.ID() && c.Wire.Identified(id)
	return identified && !c.Wire.Has(id, protocol.FeatureCoordinated)
}

// Readers returns those of some members whose release can read a manifest.
func (c *Cluster) Readers(m *protocol.Manifest, ids []peer.ID) []peer.ID {
	if !m.Coordinated() {
		return ids
	}
	unable := c.nonReaders(m)
	return slices.DeleteFunc(slices.Clone(ids), func(id peer.ID) bool { return c.outdated(id) || unable[id] != "" })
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
	if !m.Coordinated() {
		return nil
	}
	storing := c.Storing()
	unknown := slices.DeleteFunc(c.Others(storing), func(id peer.ID) bool { return c.Wire.Has(id, protocol.FeatureCoordinated) })
	c.Probe(ctx, unknown, DiscoverWait)
	if m.Delayed() { // only its labels tell a member's level
		c.Discover(ctx)
	}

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
	what := "a job with start times, replicas, several nodes, --after-any or --after-failure"
	if m.Delayed() {
		what = "a call with a delay"
	}
	return fmt.Errorf("%w (%s), which cannot coordinate %s; update meshnode there and restart it, or stop that node",
		api.ErrOldMembers, quantity.JoinUpTo(names, ", ", maxOutdatedNamed), what)
}
