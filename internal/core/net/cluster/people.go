package cluster

import (
	"cmp"
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
)

// ActsFor reports whether a node's requests count as those of a job's submitter.
func (c *Cluster) ActsFor(actor, submitter peer.ID) bool { return c.People().ActsFor(actor, submitter) }

// CheckPeople fails with api.ErrOldMembers if a member that coordinates or runs jobs does not know of people, even if
// it is offline. Such a member would go on with a job that its owner has ended from another machine.
func (c *Cluster) CheckPeople(ctx context.Context) error {
	c.Discover(ctx) // only its labels tell a member's level
	peers, _ := c.AllPeers(ctx)
	var names []string
	for _, p := range peers {
		takesPart := c.HasRole(p.ID, protocol.RoleStore) || c.HasRole(p.ID, protocol.RoleWork)
		isOld := len(p.Capabilities) > 0 && !protocol.ByLabels(p.Capabilities).Has(protocol.FeaturePeople)
		if takesPart && isOld {
			names = append(names, cmp.Or(p.Name, p.ID.String()))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("%w (%s), which does not know of people; update meshnode there and restart it, or remove that member",
		api.ErrOldMembers, quantity.JoinUpTo(names, ", ", maxOutdatedNamed))
}

// CheckActingFor is like CheckPeople if this node acts for a submitter only because both have the same owner.
func (c *Cluster) CheckActingFor(ctx context.Context, submitter peer.ID) error {
	if submitter == c.ID() || !c.ActsFor(c.ID(), submitter) {
		return nil
	}
	return c.CheckPeople(ctx)
}
