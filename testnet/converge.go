package testnet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/node"
)

// exactRegions is up to how many regions every node hears of each by one of its
// members, and so how many live there; of more it hears by others, later.
const exactRegions = 7

// Region is the name of the region that node i is of.
func (t *Net) Region(i int) string {
	if t.cfg.Regions == 1 {
		return "" // the default one
	}
	return fmt.Sprintf("region-%d", i%t.cfg.Regions+1)
}

// Converge waits until every node that runs knows every other one of its region
// that does, takes none for alive that does not, and has heard of all other
// regions.
func (t *Net) Converge(ctx context.Context) error {
	tick := time.NewTicker(convergeEvery)
	defer tick.Stop()
	for {
		why := t.unsettled()
		if why == "" {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", why, ctx.Err())
		}
	}
}

// unsettled says which node does not know the mesh yet, or "".
func (t *Net) unsettled() string {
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
				return fmt.Sprintf("node %d has heard that %d nodes live in %s, and there are %d", i, r.Members, r.Name, want)
			}
		}
		if known < len(live)-1 {
			return fmt.Sprintf("node %d has heard of %d of %d other regions", i, known, len(live)-1)
		}
	}
	return t.mistaken(alive)
}

// mistaken says which of the nodes takes one of its region for alive that does not run, or
// "": its count is right all the same if it has yet to meet another one.
func (t *Net) mistaken(alive []int) string {
	for _, i := range alive {
		for _, p := range t.Node(i).Peers() {
			other := t.Index(p.ID)
			if p.State != node.Alive || other == Nobody || t.Region(other) != t.Region(i) {
				continue
			}
			if !slices.Contains(alive, other) || t.Node(other).ID() != p.ID {
				return fmt.Sprintf("node %d takes node %d for alive as it was before it ended", i, other)
			}
		}
	}
	return ""
}
