package cluster

import (
	"cmp"
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// A job belongs to the region in which it was submitted. Members of that region coordinate it,
// store its data and answer queries about it. Other regions lend workers when it is full.

// maxRemoteAsked bounds the members of another region that are asked individually, because each
// costs a connection.
const maxRemoteAsked = 8

// Home returns the region of a job. A manifest without a region belongs to the local one.
func (c *Cluster) Home(m *protocol.Manifest) string { return cmp.Or(m.Region, c.Region()) }

// IsLocal reports whether a region is this node's. The empty string means the local region.
func (c *Cluster) IsLocal(region string) bool { return region == "" || region == c.Region() }

// IsRemote reports whether a node is known to be in another region.
func (c *Cluster) IsRemote(id peer.ID) bool { return !c.IsLocal(c.RegionOf(id)) }

// StoringIn is like Storing for any region.
func (c *Cluster) StoringIn(region string) []peer.ID {
	if c.IsLocal(region) {
		return c.Storing()
	}
	var out []peer.ID
	members, _ := c.WatchRegion(region)
	for _, m := range members {
		if !m.Draining && c.HasRole(m.ID, protocol.RoleStore) {
			out = append(out, m.ID)
		}
	}
	return out
}

// Witnesses returns the members that may know about a job: everyone in the local region, or the
// highest-ranked candidates for its coordinator in another.
func (c *Cluster) Witnesses(region string, job protocol.CID) []peer.ID {
	if c.IsLocal(region) {
		return c.Alive()
	}
	return c.PortableCoordinators().Stewards(job, maxRemoteAsked, c.StoringIn(region))
}

// LearnRegion fetches the addresses and certificates of a region's members unless they are known.
func (c *Cluster) LearnRegion(ctx context.Context, region string) error {
	if c.IsLocal(region) {
		return nil
	}
	if _, known := c.WatchRegion(region); known {
		return nil
	}
	_, err := c.FetchRegion(ctx, region)
	return err
}
