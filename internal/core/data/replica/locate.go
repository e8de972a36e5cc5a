package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// In a small region, a node finds content by asking every member. In a larger one, nodes also
// advertise their files and results in the Kademlia DHT, and a reader first asks the holders that
// the DHT names. The holders confirm the record, and no write waits for it (rule R21).

const (
	// maxBroadcast is the size of the largest region that does not use the DHT for content.
	maxBroadcast = 20
	// maxLookups is the largest number of roots to look up in the DHT. For more, asking all members
	// takes fewer messages.
	maxLookups = 4
	// maxAdvertised bounds the roots that a node advertises.
	maxAdvertised = 1 << 17
	// hintWait bounds a query whose answer only makes a fetch faster.
	hintWait = time.Second
)

// Holders maps roots to the nodes that hold them.
type Holders map[protocol.CID][]peer.ID

// OfAll returns the nodes that hold every one of roots, which must not be empty.
func (h Holders) OfAll(roots []protocol.CID) []peer.ID {
	all := slices.Clone(h[roots[0]])
	for _, c := range roots[1:] {
		all = slices.DeleteFunc(all, func(id peer.ID) bool { return !slices.Contains(h[c], id) })
	}
	return all
}

// Query asks which nodes hold some content.
type Query struct {
	Roots  []protocol.CID // held if the whole DAG is present
	Blocks []protocol.CID // held if the block itself is present
	Among  []peer.ID      // the nodes to ask; nil for all live members
	Wait   time.Duration  // for each response; the default is rpc.CallWait
}

// Find returns the holders in the order of q.Among. A node that does not respond holds nothing.
func (s *Service) Find(ctx context.Context, q Query) Holders {
	if q.Among == nil {
		q.Among = s.cluster.Alive()
	}
	held := make([][]protocol.CID, len(q.Among))
	fanout.Each(len(q.Among), q.Among, func(n int, id peer.ID) {
		wait := waitFor(s.cluster, id, cmp.Or(q.Wait, rpc.CallWait))
		for _, part := range inCalls(q.Roots, q.Blocks) {
			asked := slices.Concat(part.roots, part.blocks)
			a, err := rpc.Ask(ctx, s.cluster.Wire, id, protocol.HeldCall, &protocol.Held{Roots: part.roots, Blocks: part.blocks}, wait)
			if err != nil || len(a.Held) != len(asked) {
				return
			}
			s.cluster.Observe(ctx, id, a)
			for i, c := range asked {
				if a.Held[i] {
					held[n] = append(held[n], c)
				}
			}
		}
	})
	found := Holders{}
	for n, id := range q.Among {
		for _, c := range held[n] {
			found[c] = append(found[c], id)
		}
	}
	return found
}

// Surplus returns the roots whose local copies this node may drop, given the copies that each root needs.
//
// A node that is not one of a root's replicas may drop its copy once enough nodes confirm that they have it;
// see scheduler.Portables.MayDrop.
func (s *Service) Surplus(ctx context.Context, copies map[protocol.CID]int) map[protocol.CID]bool {
	type group struct{ bucket, copies int }
	groups := map[group][]protocol.CID{}
	for root, n := range copies {
		g := group{pins.Bucket(root), max(n, 1)}
		groups[g] = append(groups[g], root)
	}
	surplus, live := map[protocol.CID]bool{}, s.cluster.Storing()
	self, ranking := s.cluster.ID(), s.cluster.HolderRanking()
	for g, roots := range groups {
		replicas := pins.Replicas(roots[0], g.copies, live, ranking)
		if len(replicas) == 0 || slices.Contains(replicas, self) {
			continue
		}
		if ranking[replicas[len(replicas)-1]] { // the copies stay on whichever portable nodes have them
			replicas = s.cluster.Others(live)
		}
		roots = slices.DeleteFunc(roots, func(root protocol.CID) bool {
			_, err := s.store.Size(ctx, root) // unlike Has, Size does not count as a use
			return err != nil
		})
		if len(roots) == 0 {
			continue
		}
		plain := scheduler.Keepers(g.bucket, live)
		for root, holders := range s.Find(ctx, Query{Roots: roots, Among: replicas}) {
			surplus[root] = ranking.MayDrop(plain, g.copies, self, holders)
		}
	}
	return surplus
}

// waitFor returns the timeout of a query to a node. That of a query to this node is long, because a
// slow disk must not hide its own content.
func waitFor(c *cluster.Cluster, id peer.ID, usual time.Duration) time.Duration {
	if id == c.ID() {
		return rpc.HoldWait
	}
	return usual
}

// callPart is the roots and blocks of one RPC.
type callPart struct{ roots, blocks []protocol.CID }

// inCalls divides roots and blocks into parts that each fit one RPC.
func inCalls(roots, blocks []protocol.CID) (parts []callPart) {
	if len(roots)+len(blocks) <= MaxRoots {
		return []callPart{{roots, blocks}}
	}
	for some := range slices.Chunk(roots, MaxRoots) {
		parts = append(parts, callPart{roots: some})
	}
	for some := range slices.Chunk(blocks, MaxRoots) {
		parts = append(parts, callPart{blocks: some})
	}
	return parts
}

// HoldersOf returns the live nodes of this region that hold the whole DAG below root.
func (s *Service) HoldersOf(ctx context.Context, root protocol.CID) []peer.ID {
	if CheckCID(root) != nil {
		return nil
	}
	return s.Find(ctx, Query{Roots: []protocol.CID{root}})[root]
}

// SourcesOf returns nodes from which to fetch a DAG: its holders in this region, or else in another. It
// returns none if this node has the DAG, and waits only briefly, because any node is asked in the end.
func (s *Service) SourcesOf(ctx context.Context, root protocol.CID) []peer.ID {
	if local, err := s.store.Readable(ctx, root); err == nil && local {
		return nil
	}
	roots := []protocol.CID{root}
	at := s.locateHere(ctx, roots, hintWait)[root]
	if at == nil {
		at = s.locateRemote(ctx, roots)[root]
	}
	if at == nil {
		return nil
	}
	return at.peers
}

// Lookup returns some holders of each DAG. In a large region it asks the nodes that the DHT names,
// and asks all members only for the roots that none of those hold.
func (s *Service) Lookup(ctx context.Context, roots []protocol.CID, wait time.Duration) Holders {
	whole, _ := s.lookup(ctx, roots, wait, false)
	return whole
}

// lookup implements Lookup. With partial, it is content with the holders of a root block that the DHT
// names, and returns those separately.
func (s *Service) lookup(ctx context.Context, roots []protocol.CID, wait time.Duration, partial bool) (found, rootOnly Holders) {
	if len(s.cluster.Alive()) <= maxBroadcast || len(roots) > maxLookups {
		return s.Find(ctx, Query{Roots: roots, Wait: wait}), nil
	}
	named := make([][]peer.ID, len(roots))
	fanout.Each(len(roots), roots, func(i int, c protocol.CID) { named[i] = s.index.Holders(ctx, c) })
	found = Holders{}
	rest := func() []protocol.CID {
		return slices.DeleteFunc(slices.Clone(roots), func(c protocol.CID) bool { return len(found[c])+len(rootOnly[c]) > 0 })
	}
	if ask := slices.Compact(slices.Sorted(slices.Values(slices.Concat(named...)))); len(ask) > 0 {
		found = s.Find(ctx, Query{Roots: roots, Among: ask, Wait: min(wait, rpc.CallWait)})
		if partial && len(rest()) > 0 {
			rootOnly = s.Find(ctx, Query{Blocks: rest(), Among: ask, Wait: min(wait, rpc.CallWait)})
		}
	}
	if len(rest()) > 0 {
		maps.Copy(found, s.Find(ctx, Query{Roots: rest(), Wait: wait}))
	}
	return found, rootOnly
}

// Exist reports whether some live node has the root block of each DAG. It returns as soon as one
// node has confirmed each.
func (s *Service) Exist(ctx context.Context, roots []protocol.CID) bool {
	alive := s.cluster.Alive()
	for _, root := range roots {
		h := scheduler.NewHedge(1, alive, len(alive))
		err := s.cluster.Wire.Drive(ctx, rpc.Hedged{Hedge: h}, func(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
			answer, err := rpc.Ask(ctx, s.cluster.Wire, a.To, protocol.HeldCall, &protocol.Held{Blocks: []protocol.CID{root}}, waitFor(s.cluster, a.To, rpc.CallWait))
			if err == nil && !slices.Contains(answer.Held, true) {
				err = rpc.RemoteError("the node does not hold " + root.String())
			}
			return rpc.ReplyOf(answer), err
		})
		if err != nil || len(h.Did()) == 0 {
			return false
		}
	}
	return true
}

// location lists the holders of a DAG.
type location struct {
	peers    []peer.ID
	rootOnly bool          // no node has the whole DAG; these have its root block
	pending  *pendingLinks // if set, a reader has not looked for the holders yet
}

// locateHere finds DAGs in this region.
func (s *Service) locateHere(ctx context.Context, roots []protocol.CID, wait time.Duration) map[protocol.CID]*location {
	out := map[protocol.CID]*location{}
	if len(roots) == 0 {
		return out
	}
	whole, rootOnly := s.lookup(ctx, roots, wait, true)
	for c, peers := range whole {
		out[c] = &location{peers: peers}
	}
	for c, peers := range rootOnly {
		out[c] = &location{peers: peers, rootOnly: true}
	}
	if rest := slices.DeleteFunc(slices.Clone(roots), func(c protocol.CID) bool { return out[c] != nil }); len(rest) > 0 {
		for c, peers := range s.Find(ctx, Query{Blocks: rest, Wait: wait}) {
			out[c] = &location{peers: peers, rootOnly: true}
		}
	}
	return out
}

// locateRemote finds a few holders of each DAG in the other regions.
func (s *Service) locateRemote(ctx context.Context, roots []protocol.CID) map[protocol.CID]*location {
	out := map[protocol.CID]*location{}
	for region, a := range cluster.AskRegions(ctx, s.cluster, protocol.FindCall, &protocol.Find{Roots: roots}) {
		found := false
		for i, h := range a.Found {
			if len(h.Peers) == 0 || i >= len(roots) {
				continue
			}
			found = true
			switch at := out[roots[i]]; {
			case at == nil || at.rootOnly && !h.Alone:
				out[roots[i]] = &location{peers: h.Peers, rootOnly: h.Alone}
			case at.rootOnly == h.Alone:
				at.peers = append(at.peers, h.Peers...)
			}
		}
		if !found {
			continue
		}
		if err := s.cluster.LearnRegion(ctx, region); err != nil {
			s.log.Debug("failed to reach the holders in another region", "region", region, "error", err)
		}
	}
	return out
}

// Locate returns the live nodes in all regions that hold a whole DAG or, if there are none, its root
// block. It fails with api.ErrNotFound.
func (s *Service) Locate(ctx context.Context, root protocol.CID) ([]api.Holder, error) {
	if err := cmp.Or(CheckCID(root), s.group.Err()); err != nil {
		return nil, err
	}
	roots := []protocol.CID{root}
	var out []api.Holder
	add := func(at *location, region func(peer.ID) string) {
		if at == nil {
			return
		}
		for _, id := range at.peers {
			out = append(out, api.Holder{ID: id, Region: region(id), Whole: !at.rootOnly})
		}
	}
	add(s.locateHere(ctx, roots, rpc.CallWait)[root], func(peer.ID) string { return s.cluster.Region() })
	add(s.locateRemote(ctx, roots)[root], s.cluster.RegionOf)
	if slices.ContainsFunc(out, func(h api.Holder) bool { return h.Whole }) {
		out = slices.DeleteFunc(out, func(h api.Holder) bool { return !h.Whole })
	}
	if len(out) == 0 {
		return nil, cmp.Or(ctx.Err(), fmt.Errorf("%w: no live node has %s", api.ErrNotFound, root))
	}
	return out, nil
}

// Advertise updates this node's records in the DHT: the pinned DAGs that it holds, and the roots of
// spread content and job results, whose parts may be elsewhere. In a small region it withdraws them all.
func (s *Service) Advertise(ctx context.Context, results func(context.Context) []protocol.CID) {
	held := map[protocol.CID]bool{}
	add := func(c protocol.CID, has func(context.Context, protocol.CID) (bool, error)) {
		if !held[c] && len(held) < maxAdvertised {
			if ok, err := has(ctx, c); err == nil && ok {
				held[c] = true
			}
		}
	}
	if len(s.cluster.Alive()) > maxBroadcast && !s.cluster.Leaving() {
		err := pins.Each(ctx, s.store.Entries(), s.cluster.Clock.Now(), func(p pins.Pin) { add(p.CID, s.store.Complete) })
		err = errors.Join(err, s.Segments.Each(func(item scheduler.Item) {
			if item.Root == item.Owner {
				add(item.Root, s.store.Has)
			}
		}))
		if err != nil && ctx.Err() == nil {
			s.log.Warn("failed to read pins", "error", err)
		}
		for _, c := range results(ctx) {
			add(c, s.store.Has)
		}
	}
	if err := s.index.Provide(slices.Sorted(maps.Keys(held))); err != nil {
		s.log.Warn("failed to advertise content in the DHT", "error", err)
	}
}
