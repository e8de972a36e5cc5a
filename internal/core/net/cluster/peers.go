package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// remotePeersWait bounds the query for the members of other regions.
const remotePeersWait = 1500 * time.Millisecond

// Peers returns the members of this region: this node first, then the others by name and ID, then
// those that are away, most recently seen first.
func (c *Cluster) Peers() []api.Peer {
	c.RefreshUsageLater()
	var out []api.Peer
	for _, m := range slices.Concat(c.Members(), c.Away()) {
		out = append(out, c.peer(m))
	}
	out = markOlder(out, c.LegacyMembers())
	section := func(p api.Peer) int {
		switch {
		case p.Self:
			return 0
		case p.State == api.Away:
			return 2
		}
		return 1
	}
	slices.SortStableFunc(out, func(a, b api.Peer) int {
		if a.State == api.Away && b.State == api.Away {
			return 0 // already in order
		}
		return cmp.Or(cmp.Compare(section(a), section(b)), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// markOlder marks the members that run an earlier release, and adds those that are not listed.
func markOlder(peers []api.Peer, older map[peer.ID]time.Time) []api.Peer {
	for i := range peers {
		p := &peers[i]
		if _, found := older[p.ID]; found && !p.Live() {
			p.State, p.Doubt = api.Older, ""
		}
		delete(older, p.ID)
	}
	for id, at := range older {
		peers = append(peers, api.Peer{ID: id, State: api.Older, Since: at, Region: protocol.DefaultRegion})
	}
	return peers
}

// AllPeers returns Peers followed by the members of other regions, and the regions that did not
// respond.
func (c *Cluster) AllPeers(ctx context.Context) (peers []api.Peer, silent []string) {
	ctx, cancel := context.WithTimeout(ctx, remotePeersWait)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	wg.Go(func() { c.RefreshUsage(ctx) })
	for _, r := range c.Regions() {
		if r.Own {
			continue
		}
		wg.Go(func() {
			members, err := c.FetchRegion(ctx, r.Name)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent = append(silent, r.Name)
				return
			}
			for _, m := range members {
				peers = append(peers, c.peer(m))
			}
		})
	}
	wg.Wait()
	slices.SortFunc(peers, func(a, b api.Peer) int {
		return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	slices.Sort(silent)
	return dedupe(append(c.Peers(), peers...)), silent
}

// dedupe drops the stale records that a region has of members that moved to another one.
func dedupe(peers []api.Peer) []api.Peer {
	live := map[peer.ID]bool{}
	for _, p := range peers {
		live[p.ID] = live[p.ID] || p.Live()
	}
	seen := map[peer.ID]bool{}
	return slices.DeleteFunc(peers, func(p api.Peer) bool {
		stale := seen[p.ID] || live[p.ID] && !p.Live()
		seen[p.ID] = seen[p.ID] || !stale
		return stale
	})
}

func (c *Cluster) peer(m view.Member) api.Peer {
	has, _ := c.capabilitiesOf(m)
	p := api.Peer{
		ID: m.ID, Name: m.Name, State: api.PeerState(m.State), Doubt: m.Doubt, Self: m.Self, Addrs: m.Addrs, Version: m.Version,
		Slots: m.Slots, Boot: m.Boot, Running: m.Load.Running, Queued: m.Load.Queued,
		Load:   float64(m.Load.Running+m.Load.Queued) / float64(max(1, m.Slots)),
		Memory: has.Memory, FreeMemory: m.Load.FreeMemory, FreeDisk: m.Load.FreeDisk,
		Blocks: m.Load.Blocks, Bytes: m.Load.Bytes, Latency: m.RTT.Seconds(), Rate: int64(c.cfg.Rate(m.ID)),
		Sandbox: has.Sandbox, SandboxNetwork: has.Network,
		Kinds: has.Kinds, Funcs: has.Funcs, Region: m.Region, Conns: len(c.Host().Network().ConnsToPeer(m.ID)),
		Link: c.Link(m.ID), Since: m.Since, Turned: m.Turned, Suspected: m.Suspected, Died: m.Died, Portable: c.Portable(m.ID),
		Draining: m.Draining && m.State != view.StateLeft && m.State != view.StateDead,
	}
	p.Person = c.People().Owner(m.ID).Person
	if m.Paused {
		p.Slots, p.Paused = has.Cores, m.State != view.StateLeft && m.State != view.StateDead
	}
	if roles := c.Roles(m.ID); len(roles) > 0 && !slices.Contains(roles, protocol.RoleWork) {
		p.NoWork = true
		p.Slots = 0 // it gets no tasks, so plans and monitors must not count its cores
	}
	if p.Live() {
		describeResources(&p, has, c.UsageOf(m))
	} else {
		last, _ := c.lastCapabilities(m)
		describeResources(&p, last, protocol.Usage{})
	}
	if !m.LastSeen.IsZero() {
		p.LastSeen = &m.LastSeen
	}
	return p
}

// Slots returns the total slots of the peers that are alive and accept work.
func Slots(peers []api.Peer) int {
	sum := 0
	for _, p := range peers {
		if p.State == api.Alive && !p.Draining && !p.Paused {
			sum += p.Slots
		}
	}
	return sum
}
