package testnet

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/node"
)

// exactRegions is the largest number of regions for which every node hears directly from a member
// of each region, and so knows its exact size. With more regions, some sizes arrive indirectly and
// later.
const exactRegions = 7

// Region returns the name of node i's region.
func (t *Net) Region(i int) string {
	if t.cfg.Regions == 1 {
		return "" // the default region
	}
	return fmt.Sprintf("region-%d", i%t.cfg.Regions+1)
}

// Converge waits until every running node knows all other running nodes of its region, considers no
// stopped node alive, and has heard of all other regions.
func (t *Net) Converge(ctx context.Context) error {
	var why string
	converged := func() bool {
		why = t.divergence()
		return why == ""
	}
	if !lifetime.Poll(ctx, convergeInterval, converged) {
		return fmt.Errorf("%s: %w", why, ctx.Err())
	}
	return nil
}

// divergence describes a node whose view of the mesh is out of date, or returns "" if there is
// none.
func (t *Net) divergence() string {
	live := map[string]int{}
	alive := t.Alive()
	for _, i := range alive {
		live[t.Region(i)]++
	}
	for _, i := range alive {
		known := 0
		for _, r := range t.Node(i).Regions() {
			switch want := live[r.Name]; {
			case r.Own && r.Members != live[t.Region(i)]:
				return fmt.Sprintf("node %d knows %d of %d nodes of its region", i, r.Members, live[t.Region(i)])
			case r.Own:
			case r.Members == want || t.cfg.Regions > exactRegions && r.Members > 0:
				known++
			default:
				return fmt.Sprintf("node %d counts %d live nodes in %s, but there are %d", i, r.Members, r.Name, want)
			}
		}
		if known < len(live)-1 {
			return fmt.Sprintf("node %d has heard of %d of %d other regions", i, known, len(live)-1)
		}
	}
	return cmp.Or(t.staleMember(alive), t.unmetMember(alive))
}

// unmetMember describes a node that has not met a running node of its region, or returns "". A stopped
// node that it still suspects makes up for that in its count.
func (t *Net) unmetMember(alive []int) string {
	for _, i := range alive {
		met := map[peer.ID]bool{}
		for _, p := range t.Node(i).Peers() {
			met[p.ID] = p.Live()
		}
		for _, other := range alive {
			if t.Region(other) == t.Region(i) && !met[t.Node(other).ID()] {
				return fmt.Sprintf("node %d has not met node %d", i, other)
			}
		}
	}
	return ""
}

// staleMember describes a node that considers a stopped node of its region alive, or returns "".
// Comparing counts misses this case if the node has also not yet met a running member.
func (t *Net) staleMember(alive []int) string {
	for _, i := range alive {
		for _, p := range t.Node(i).Peers() {
			other := t.Index(p.ID)
			if p.State != node.Alive || other == Nobody || t.Region(other) != t.Region(i) {
				continue
			}
			if !slices.Contains(alive, other) || t.Node(other).ID() != p.ID {
				return fmt.Sprintf("node %d still considers a stopped instance of node %d alive", i, other)
			}
		}
	}
	return ""
}
