package cluster

import (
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
	return slices.DeleteFunc(slices.Clone(ids), c.outdated)
}

// CheckReaders fails with api.ErrOldMembers if a live storing member cannot read a manifest.
func (c *Cluster) CheckReaders(ctx context.Context, m *protocol.Manifest) error {
	if !m.Coordinated() {
		return nil
	}
	storing := c.Storing()
	unknown := slices.DeleteFunc(c.Others(storing), func(id peer.ID) bool { return c.Wire.Has(id, protocol.FeatureCoordinated) })
	c.Probe(ctx, unknown, DiscoverWait)
	var names []string
	for _, member := range c.Members() {
		if slices.Contains(storing, member.ID) && c.outdated(member.ID) {
			names = append(names, member.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return fmt.Errorf("%w (%s), which cannot coordinate a job with start times, replicas, several nodes, --after-any or --after-failure; "+
		"update meshnode there and restart it, or stop that node", api.ErrOldMembers, quantity.JoinUpTo(names, ", ", maxOutdatedNamed))
}
