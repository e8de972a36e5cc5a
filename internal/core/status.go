package core

import (
	"context"
	"os"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/core/job/backlog"
)

// Status returns the current status of the node.
func (n *Node) Status() api.Status {
	cfg, m := n.Config, n.Mesh
	st := api.Status{
		ID: m.ID(), Name: cfg.Name, Dir: cfg.Dir, Version: cfg.Version, Slots: cfg.Slots, Portable: cfg.Portable,
		Addrs: m.Addrs(), Mesh: m.MeshID(), Region: m.Region(), Regions: n.Regions(), Roles: m.Roles(m.ID()),
		Peers: len(n.Cluster.Others(m.Alive())), Draining: n.Cluster.Leaving(), Paused: n.Pause.State(),
		Copying: n.Pending.Count(), Behind: n.news.Behind(), Voters: n.Keys.Voters(),
		ClockOffset: n.Clock.Offset().Seconds(),
		Health:      m.HealthScore(), GossipBytes: m.GossipBytes(), Reachability: n.Reachability(), Traffic: m.Traffic(), Twin: m.Twin(),
		Refused: n.Refused.All(), Sent: n.Wire.Sent(), Received: n.Wire.Received(),
	}
	st.Ownership = m.People().Ownership(m.ID())
	for _, r := range st.Regions {
		if !r.Own {
			st.Peers += r.Members
		}
	}
	older := m.LegacyMembers()
	for _, member := range n.Cluster.Offline() {
		if _, running := older[member.ID]; !running {
			st.Away++
		}
	}
	if err := n.Store.Room(); err != nil {
		st.Full = err.Error()
	}
	st.RSSBytes, _ = proc.RSS(os.Getpid()) // 0 if unknown
	st.Blocks, st.Bytes = n.Store.Stats()
	st.Running, st.Queued = n.Engine.Load(n.Group.Context())
	return st
}

// Regions returns the known regions of the mesh: this node's first, then the others by name.
func (n *Node) Regions() []api.Region {
	var out []api.Region
	for _, r := range n.Mesh.Regions() {
		region := api.Region{Name: r.Name, Own: r.Own, Members: r.Members, Slots: r.Slots, Free: r.Free}
		if !r.Heard.IsZero() {
			region.Heard = &r.Heard
		}
		out = append(out, region)
	}
	return out
}

// Reachability reports whether other members can dial this node.
func (n *Node) Reachability() api.Reachability {
	r := n.Mesh.Reachability()
	r.Open = nonNil(r.Open)
	r.Mapped = nonNil(r.Mapped)
	r.Observed = nonNil(r.Observed)
	r.Relays = nonNil(r.Relays)
	r.Relayed = nonNil(r.Relayed)
	return r
}

// nonNil makes a list encode as [] instead of null.
func nonNil[T any](list []T) []T { return append([]T{}, list...) }

// Short asks the live members of this region how much content has too few copies. Complete means that no storing
// member was left out.
func (n *Node) Short(ctx context.Context) (_ api.Short, complete bool) {
	s, complete := n.Repair.Shortage(ctx)
	return api.Short{Roots: s.Roots, Copies: s.Copies, Results: s.Results, Segments: s.Segments, Keeping: len(n.Cluster.Storing())}, complete
}

// FuncStats describes the calls of one Go function on one node.
type FuncStats struct {
	backlog.Waiting
	Runs, Failures int64
}

// FuncStats returns the statistics of the functions that the node has, or for which it leads jobs.
func (n *Node) FuncStats(ctx context.Context) map[string]FuncStats {
	all := map[string]FuncStats{}
	for id, waiting := range n.Engine.WaitingCalls(ctx) {
		all[id] = FuncStats{Waiting: *waiting}
	}
	for _, id := range n.Config.funcIDs() {
		stats := all[id]
		stats.Runs, stats.Failures = n.Runner.Tally(id).Read()
		all[id] = stats
	}
	return all
}
