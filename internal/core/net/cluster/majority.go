package cluster

import (
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/protocol"
)

// Quorums usually shrink with the view, so that each side of a partition goes on. A node with Config.Majority counts
// against all members that would store data if they were live. It then prefers waiting to duplicates.

// NeedsMajority returns Config.Majority.
func (c *Cluster) NeedsMajority() bool { return c.cfg.Majority }

// AllStoring returns the members of this region that store data, live or not. It leaves out only the members that have drained
// and left, or were removed.
func (c *Cluster) AllStoring() []peer.ID {
	ids, _ := c.Roll()
	return slices.DeleteFunc(ids, func(id peer.ID) bool { return !c.HasRole(id, protocol.RoleStore) || c.Marks().Of(id).Drained })
}

// CheckMajority fails with api.ErrUnreachable if this node needs a majority of the storing members, and sees none.
func (c *Cluster) CheckMajority() error {
	if !c.cfg.Majority {
		return nil
	}
	if _, isKnown := c.Roll(); !isKnown {
		return cause.Reword(api.ErrUnreachable, fmt.Sprintf("node %s requires a majority, and has yet to learn the members of its region", c.Name()))
	}
	live, all := len(c.Storing()), len(c.AllStoring())
	if live > all/2 {
		return nil
	}
	const format = "node %s requires a majority of the %d storing nodes, and reaches only %d; try again later, " +
		"or remove nodes that will never return with meshnode member remove"
	return cause.Reword(api.ErrUnreachable, fmt.Sprintf(format, c.Name(), all, live))
}

// MinCopies returns the fewest copies with which this node accepts the commit of a job that asks for some.
func (c *Cluster) MinCopies(wanted int) int {
	if !c.cfg.Majority {
		return 0
	}
	return min(wanted, len(c.AllStoring()))/2 + 1
}
