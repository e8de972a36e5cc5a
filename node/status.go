package node

import (
	"os"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/proc"
)

// Status describes a node. See [api.Status].
type Status = api.Status

// Twin is a node that runs with the identity of another. See [api.Twin].
type Twin = api.Twin

// Traffic counts the payload of one libp2p protocol, without encryption, multiplexing and TCP.
// See [api.Traffic].
type Traffic = api.Traffic

// Refusal is the reason why a node rejected input from a peer. See [api.Refusal].
type Refusal = api.Refusal

// The keys of Status.Refused. Package api documents them.
const (
	RefusedMalformed = api.RefusedMalformed
	RefusedBounds    = api.RefusedBounds
	RefusedFlood     = api.RefusedFlood
	RefusedStranger  = api.RefusedStranger
	RefusedSignature = api.RefusedSignature
	RefusedSigner    = api.RefusedSigner
	RefusedTask      = api.RefusedTask
	RefusedJob       = api.RefusedJob
	RefusedFinal     = api.RefusedFinal
	RefusedCancel    = api.RefusedCancel
	RefusedSubmitter = api.RefusedSubmitter
	RefusedExpired   = api.RefusedExpired
	RefusedFull      = api.RefusedFull
	RefusedReplay    = api.RefusedReplay
	RefusedIgnored   = api.RefusedIgnored
)

// Status returns the current status of the node.
func (n *Node) Status() Status {
	m, regions := n.core.Mesh, n.Regions()
	st := Status{
		ID: n.ID(), Name: n.core.Config.Name, Dir: n.cfg.Dir, Version: n.core.Config.Version, Gateway: n.cfg.Gateway, Slots: n.core.Config.Slots,
		Addrs: m.Addrs(), Mesh: m.MeshID(), Region: m.Region(), Regions: regions, Roles: m.Roles(n.ID()),
		Peers: len(n.core.Cluster.Others(m.Alive())), Draining: n.Draining(), Paused: n.core.Pause.State(), Portable: n.cfg.Portable,
		Copying: n.core.Pending.Count(), ClockOffset: n.core.Clock.Offset().Seconds(),
		Health: m.HealthScore(), GossipBytes: m.GossipBytes(), Reachability: n.Reachability(), Traffic: m.Traffic(), Twin: m.Twin(),
		Refused: n.core.Refused.All(), Sent: n.core.Wire.Sent(), Received: n.core.Wire.Received(),
	}
	for _, r := range regions {
		if !r.Own {
			st.Peers += r.Members
		}
	}
	older := m.LegacyMembers()
	for _, member := range n.core.Cluster.Offline() {
		if _, running := older[member.ID]; !running {
			st.Away++
		}
	}
	if err := n.core.Store.Room(); err != nil {
		st.Full = err.Error()
	}
	st.RSSBytes, _ = proc.RSS(os.Getpid()) // 0 if unknown
	st.Blocks, st.Bytes = n.core.Store.Stats()
	st.Running, st.Queued = n.core.Engine.Load(n.core.Group.Context())
	return st
}

// Reachability describes whether other members can dial a node, and how it compensates if they cannot. See [api.Reachability].
type Reachability = api.Reachability

// Reachability reports whether other members can dial this node.
func (n *Node) Reachability() Reachability {
	r := n.core.Mesh.Reachability()
	r.Open = nonNil(r.Open)
	r.Mapped = nonNil(r.Mapped)
	r.Observed = nonNil(r.Observed)
	r.Relays = nonNil(r.Relays)
	r.Relayed = nonNil(r.Relayed)
	return r
}

// nonNil makes a list encode as [] instead of null.
func nonNil[T any](list []T) []T { return append([]T{}, list...) }
