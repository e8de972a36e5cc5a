// Package borrow asks other regions for workers, for the coordinator of a job or the caller of a map.
//
// A loan is only a hint: the lender keeps no record of it, and a borrowed node queues the work like any other. The
// functions are safe for concurrent use.
package borrow

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// maxAtOnce bounds the nodes of one request. Callers make at most one a second, so this is the rate of their handshakes.
const maxAtOnce = 256

// Workers returns capable nodes of other regions, until they have q.Slots free slots. It asks the regions with the most
// free slots first, and as many of them side by side as should suffice. q.Except may list nodes of any region.
func Workers(ctx context.Context, c *cluster.Cluster, q protocol.Lend) (workers []scheduler.Node) {
	var regions []region.Info
	for _, r := range c.Regions() {
		if !r.Own {
			regions = append(regions, r)
		}
	}
	slices.SortStableFunc(regions, func(a, b region.Info) int { return cmp.Compare(b.Free, a.Free) })
	for len(regions) > 0 && q.Slots > 0 && len(workers) < maxAtOnce {
		var shares []int // the slots that each of the next regions is asked for
		for left := q.Slots; left > 0 && len(shares) < len(regions); left -= regions[len(shares)-1].Free {
			shares = append(shares, left)
		}

		lent := make([][]scheduler.Node, len(shares))
		fanout.Each(len(shares), shares, func(i, slots int) {
			request := q
			request.Slots = slots
			lent[i] = fromRegion(ctx, c, regions[i].Name, request)
		})
		regions = regions[len(shares):]
		for _, nodes := range lent {
			q.Slots -= freeSlots(nodes)
			workers = append(workers, nodes...)
		}
	}
	return workers[:min(len(workers), maxAtOnce)]
}

func freeSlots(nodes []scheduler.Node) (free int) {
	for i := range nodes {
		free += max(0, nodes[i].Slots-nodes[i].Load)
	}
	return free
}

// fromRegion returns the nodes that one region lends, and learns their addresses and capabilities.
func fromRegion(ctx context.Context, c *cluster.Cluster, name string, q protocol.Lend) []scheduler.Node {
	q.Except = slices.DeleteFunc(slices.Clone(q.Except), func(id peer.ID) bool { return c.RegionOf(id) != name })
	lent := askRegion(ctx, c, name, q)
	if len(lent) == 0 {
		return nil
	}
	began := time.Now()
	if _, err := c.FetchRegion(ctx, name); err != nil {
		return nil
	}
	trip := time.Since(began) // to a contact that is connected by now

	lent = slices.DeleteFunc(lent, func(n scheduler.Node) bool {
		return c.RegionOf(n.ID) != name || n.Can(q.Needs) != "" // an earlier release ignores some needs
	})
	for i := range lent {
		lent[i].Trip = trip
		c.SetCapabilities(lent[i].ID, lent[i].Boot, lent[i].Has)
	}
	return lent
}

// askRegion repeats a request for as long as the responses are full.
func askRegion(ctx context.Context, c *cluster.Cluster, name string, q protocol.Lend) (lent []scheduler.Node) {
	contacts := c.RegionContacts()[name]
	for q.Slots > 0 && len(q.Except) < protocol.MaxRegionMembers {
		a, err := cluster.AskAny(ctx, c, contacts, protocol.LendCall, &q, rpc.CallWait)
		if err != nil {
			break
		}

		before := len(lent)
		for _, w := range a.Lent {
			if !slices.Contains(q.Except, w.Peer) { // an earlier release repeats them
				lent = append(lent, scheduler.Node{ID: w.Peer, Boot: w.Boot, Slots: w.Slots, Load: w.Load, Has: w.Has})
				q.Except = append(q.Except, w.Peer)
				q.Slots -= max(1, w.Slots-w.Load)
			}
		}
		if len(lent)-before < protocol.MaxLent {
			break
		}
	}
	return lent
}
