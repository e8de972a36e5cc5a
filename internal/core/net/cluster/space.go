package cluster

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// stationaryWait is how long a write waits for the first report of a stationary node. A placement waits as long
// for a silent one.
const stationaryWait = 30 * time.Second

// space is what a member last reported about its store.
type space struct {
	protocol.StoreSpace
	boot uint64
}

func (c *Cluster) observeSpace(id peer.ID, a *protocol.HeldAnswer) {
	c.spaces.Store(id, space{*cmp.Or(a.Space, &protocol.StoreSpace{}), a.Boot})
}

// spaceOf returns a member's last report, which may be from an earlier boot.
func (c *Cluster) spaceOf(id peer.ID) space {
	known, _ := c.spaces.Load(id)
	s, _ := known.(space)
	return s
}

// Space asks the storing members for their free space. For one that does not respond, it returns the last
// report. For one that has never responded, only Free is set.
func (c *Cluster) Space(ctx context.Context) map[peer.ID]protocol.StoreSpace {
	c.Probe(ctx, c.Storing(), rpc.CallWait)
	out := map[peer.ID]protocol.StoreSpace{}
	for id, free := range c.GossipedFree() {
		out[id] = cmp.Or(c.spaceOf(id).StoreSpace, protocol.StoreSpace{Free: free})
	}
	return out
}

// GossipedFree returns the free bytes of the storing members according to their load reports, which are a
// few seconds old. It is 0 for a member that has not reported yet.
func (c *Cluster) GossipedFree() map[peer.ID]int64 {
	out, storing := map[peer.ID]int64{}, c.Storing()
	for _, m := range c.Members() {
		if slices.Contains(storing, m.ID) {
			out[m.ID] = m.Load.FreeDisk
		}
	}
	return out
}

// LastFree returns a member's free bytes according to its last load report. Until the first one arrives, which can take
// seconds, it uses the member's last response to a probe.
func (c *Cluster) LastFree(m view.Member) (free int64, isKnown bool) {
	if hasReported := len(m.Load.Has.Labels) > 0; hasReported { // they include its level
		return m.Load.FreeDisk, true
	}
	probed := c.spaceOf(m.ID)
	return probed.Free, probed.boot == m.Boot && probed.Capacity > 0
}

// Capacities returns the capacities of the live members that can keep segments. It first asks those that
// have not reported theirs since they started.
func (c *Cluster) Capacities(ctx context.Context) scheduler.Capacities {
	var unknown []peer.ID
	nodes := c.Nodes()
	for _, n := range nodes {
		if known := c.spaceOf(n.ID); known.boot != n.Boot && !n.NoStore {
			unknown = append(unknown, n.ID)
		}
	}
	c.Probe(ctx, unknown, rpc.CallWait)
	out := scheduler.Capacities{}
	for _, n := range nodes {
		out[n.ID] = c.spaceOf(n.ID).Capacity
	}
	return out
}

// AwaitCapacities is like Capacities, but waits until n storing members have reported theirs, or all have. A
// slow member then delays a write instead of reducing its copies. It also waits up to stationaryWait while there
// are SilentStationary nodes.
func (c *Cluster) AwaitCapacities(ctx context.Context, n int) scheduler.Capacities {
	deadline := time.Now().Add(stationaryWait)
	for {
		capacities, known, silent := c.Capacities(ctx), 0, false
		for _, id := range c.Storing() {
			if capacities[id] > 0 {
				known++
			} else if _, reported := c.spaces.Load(id); !reported {
				silent = true
			}
		}
		awaitsMembers := known < n && silent
		awaitsStationary := len(c.SilentStationary(capacities)) > 0 && time.Now().Before(deadline)
		if !awaitsMembers && !awaitsStationary {
			return capacities
		}
		if !lifetime.Sleep(ctx, rpc.CallWait/10) {
			return capacities
		}
	}
}

// SilentStationary returns the live stationary storing nodes if portable ones rank last, and none of the former
// has a capacity. Segments would then go only to portable nodes.
func (c *Cluster) SilentStationary(capacities scheduler.Capacities) []peer.ID {
	portables := c.HolderRanking()
	if len(portables) == 0 {
		return nil
	}
	stationary := portables.Stationary(c.Storing())
	if slices.ContainsFunc(stationary, func(id peer.ID) bool { return capacities[id] > 0 }) {
		return nil
	}
	return stationary
}

// SharedDisks returns the groups of live storing members whose stores are on one disk.
func (c *Cluster) SharedDisks(ctx context.Context) (groups [][]peer.ID) {
	spaces, at := c.Space(ctx), map[uint64]int{}
	for _, id := range c.Storing() {
		disk := spaces[id].Disk
		if disk == 0 {
			continue
		}
		if _, isKnown := at[disk]; !isKnown {
			at[disk] = len(groups)
			groups = append(groups, nil)
		}
		groups[at[disk]] = append(groups[at[disk]], id)
	}
	return slices.DeleteFunc(groups, func(group []peer.ID) bool { return len(group) == 1 })
}

// Disk identifies the disk of this node's store; see protocol.StoreSpace.
func (c *Cluster) Disk() uint64 { return c.cfg.Disk }
