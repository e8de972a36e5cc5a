package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// DiscoverWait bounds the wait for members to report their capabilities before a job starts.
const DiscoverWait = contactWait / 2

// capabilities is what a member reported about itself during one boot. Gossip carries the same
// information, but later, possibly truncated, and possibly from an earlier boot.
type capabilities struct {
	boot uint64
	has  protocol.Needs
}

// Capabilities returns what this node offers to tasks.
func (c *Cluster) Capabilities() protocol.Needs { return c.cfg.Capabilities }

// Offer replaces the result of Capabilities. It must precede the node's start, and must keep the resources.
func (c *Cluster) Offer(has protocol.Needs) { c.cfg.Capabilities = has }

// OnCapabilities sets the function to call when a member first reports its capabilities in a boot.
// It must be called before the node starts.
func (c *Cluster) OnCapabilities(f func(context.Context)) { c.onCapabilities = f }

// Observe records the capabilities in a member's response.
func (c *Cluster) Observe(ctx context.Context, id peer.ID, a *protocol.HeldAnswer) {
	c.observeUsage(id, a)
	c.observeSpace(id, a)
	if a.Can != nil && c.SetCapabilities(id, a.Boot, a.Capabilities()) {
		c.onCapabilities(ctx)
	}
}

// SetCapabilities records a member's capabilities, and reports whether they are the first of that
// boot.
func (c *Cluster) SetCapabilities(id peer.ID, boot uint64, has protocol.Needs) (first bool) {
	old, known := c.capabilities.Swap(id, capabilities{boot, has})
	return !known || old.(capabilities).boot != boot
}

// Reported returns the capabilities that a member reported directly during a boot.
func (c *Cluster) Reported(id peer.ID, boot uint64) (has protocol.Needs, ok bool) {
	if known, ok := c.capabilities.Load(id); ok && known.(capabilities).boot == boot {
		return known.(capabilities).has, true
	}
	return protocol.Needs{}, false
}

// capabilitiesOf falls back to the member's last load report, which may be partial.
func (c *Cluster) capabilitiesOf(m view.Member) (has protocol.Needs, partial bool) {
	if m.ID == c.ID() {
		return c.Capabilities(), false
	}
	if has, ok := c.Reported(m.ID, m.Boot); ok {
		return has, false
	}
	return m.Load.Has, m.Load.Partial
}

// Probe sends members a trivial RPC in parallel and returns the responses that arrive in time. A
// response carries the member's clock, its capabilities and its count of under-replicated content.
func (c *Cluster) Probe(ctx context.Context, ids []peer.ID, wait time.Duration) map[peer.ID]*protocol.HeldAnswer {
	var mu sync.Mutex
	out := map[peer.ID]*protocol.HeldAnswer{}
	c.ProbeEach(ctx, ids, wait, func(id peer.ID, a *protocol.HeldAnswer) {
		mu.Lock()
		defer mu.Unlock()
		out[id] = a
	})
	return out
}

// ProbeEach is like Probe, but calls f concurrently as soon as each response arrives.
func (c *Cluster) ProbeEach(ctx context.Context, ids []peer.ID, wait time.Duration, f func(peer.ID, *protocol.HeldAnswer)) {
	fanout.Each(len(ids), ids, func(_ int, id peer.ID) {
		q := &protocol.Held{Roots: []protocol.CID{rpc.EmptyBlock}}
		if a, err := rpc.Ask(ctx, c.Wire, id, protocol.HeldCall, q, wait); err == nil {
			c.Observe(ctx, id, a)
			f(id, a)
		}
	})
}

// DiscoverLater probes, in the background, the nodes whose capabilities are unknown.
func (c *Cluster) DiscoverLater(nodes []scheduler.Node) { c.probeLater(undiscovered(nodes)) }

func (c *Cluster) probeLater(ids []peer.ID) {
	for _, id := range ids {
		if _, running := c.probing.LoadOrStore(id, true); running {
			continue
		}
		c.cfg.Group.Run(func(ctx context.Context) {
			defer c.probing.Delete(id)
			c.Probe(ctx, []peer.ID{id}, rpc.CallWait)
		})
	}
}

// Discover probes the live members whose capabilities are unknown, except those in skip, and
// returns the ones that did not respond. Without it, a small job that is submitted right after a
// start would finish before any other node could bid.
func (c *Cluster) Discover(ctx context.Context, skip ...peer.ID) (silent []peer.ID) {
	ask := slices.DeleteFunc(undiscovered(c.Nodes()), func(id peer.ID) bool { return slices.Contains(skip, id) })
	c.Probe(ctx, ask, DiscoverWait)
	return slices.DeleteFunc(undiscovered(c.Nodes()), func(id peer.ID) bool { return !slices.Contains(ask, id) })
}

func undiscovered(nodes []scheduler.Node) []peer.ID {
	var out []peer.ID
	for _, n := range nodes {
		if n.Has.Cores == 0 && !n.NoWork {
			out = append(out, n.ID)
		}
	}
	return out
}

// Nodes returns the live members of this region as the scheduler sees them.
func (c *Cluster) Nodes() []scheduler.Node {
	alive := c.Alive()
	var out []scheduler.Node
	for _, m := range c.Members() {
		if slices.Contains(alive, m.ID) {
			out = append(out, c.Node(m))
		}
	}
	return out
}

// AllHave reports whether no member of this region is known to be below a level, online or not.
func (c *Cluster) AllHave(level protocol.Level) bool { return len(c.Below(level)) == 0 }

// Below returns the members of this region that are known to be below a level, online or not.
func (c *Cluster) Below(level protocol.Level) (ids []peer.ID) {
	for _, n := range slices.Concat(c.Nodes(), c.Absent()) {
		if isKnown := n.Has.Cores > 0; isKnown && !slices.Contains(n.Has.Labels, level.Label()) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// Node returns a member as the scheduler sees it.
func (c *Cluster) Node(m view.Member) scheduler.Node {
	has, partial := c.capabilitiesOf(m)
	has.Name = m.Name // load reports leave it out
	if partial {
		has.Cores = 0 // marks the node as undiscovered
	}
	return scheduler.Node{
		ID: m.ID, Boot: m.Boot, Slots: m.Slots, Load: m.Load.Running + m.Load.Queued, Has: has,
		Draining: m.Draining, Paused: m.Paused, Trip: c.RoundTrip(m.ID), Rate: c.cfg.Rate(m.ID), Capacity: c.spaceOf(m.ID).Capacity,
		NoWork: !c.HasRole(m.ID, protocol.RoleWork), NoStore: !c.HasRole(m.ID, protocol.RoleStore),
		NoSubmit: !c.HasRole(m.ID, protocol.RoleSubmit), Portable: c.Portable(m.ID),
	}
}
