package node

import (
	"os"
	"strconv"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/net/mesh"
)

// Status describes a node.
type Status struct {
	ID       peer.ID  `json:"id"`
	Name     string   `json:"name"`
	Dir      string   `json:"dir"`
	Addrs    []string `json:"addrs"` // each ends in /p2p/ID
	Mesh     string   `json:"mesh"`  // the mesh's ID
	Region   string   `json:"region"`
	Regions  []Region `json:"regions"` // all known regions, the node's own first
	Roles    []string `json:"roles"`   // sorted
	Peers    int      `json:"peers"`   // other live members, in all known regions
	Away     int      `json:"away"`    // offline members of this region
	Slots    int      `json:"slots"`   // tasks that it can run at once
	Running  int      `json:"running"`
	Queued   int      `json:"queued"`
	Draining bool     `json:"draining"` // it accepts no new work and no new copies
	Paused   *Pause   `json:"paused"`   // why it accepts no work for now; normally nil
	Blocks   int64    `json:"blocks"`
	Bytes    int64    `json:"bytes"`     // in those blocks
	Full     string   `json:"full"`      // why the disk accepts no more data; normally empty
	Copying  *Copying `json:"copying"`   // local writes that are not yet replicated; normally nil
	RSSBytes int64    `json:"rss_bytes"` // the resident memory of the process
	Version  string   `json:"version"`
	Gateway  string   `json:"gateway"` // the HTTP gateway's host and port, if there is one
	// ClockOffset is the correction, in seconds, that the node adds to its clock for deadlines. It is
	// 0 unless most of its peers disagree with that clock.
	ClockOffset float64 `json:"clock_offset"`

	// Twin is another running node with this one's identity, as after its folder was copied. It is
	// normally nil.
	Twin *Twin `json:"twin"`

	// Health is the failure detector's score of this node's own responsiveness, from 0 (healthy) to
	// 7. The higher it is, the longer the node waits before it suspects others.
	Health int `json:"health"`
	// GossipBytes is the total size of the load reports received.
	GossipBytes  int64        `json:"gossip_bytes"`
	Reachability Reachability `json:"reachability"`

	Refused  map[string]int64 `json:"refused"`  // rejected input from peers, by Refusal
	Sent     map[string]int64 `json:"sent"`     // messages and RPCs to peers, by kind
	Received map[string]int64 `json:"received"` // messages and RPCs from peers, by kind

	// Traffic is the stream traffic since the node started, by libp2p protocol.
	Traffic map[string]Traffic `json:"traffic"`
}

// Neighbours returns the number of other live members in the node's own region.
func (s Status) Neighbours() int { return s.Peers - remoteMembers(s.Regions) }

// Twin is a node that runs with the identity of another.
type Twin struct {
	Name  string   `json:"name"`
	Addrs []string `json:"addrs"`
}

// Traffic counts the payload of one libp2p protocol, without encryption, multiplexing and TCP.
// See [mesh.Traffic].
type Traffic = mesh.Traffic

// Refusal is the reason why a node rejected input from a peer. See [api.Refusal].
type Refusal = api.Refusal

// The keys of Status.Refused. Package api documents those that are not described here.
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

	RefusedReplay  Refusal = mesh.RefusedReplay  // a load report that its author replaced long ago
	RefusedIgnored Refusal = mesh.RefusedIgnored // a load report from a peer that has relayed too many invalid ones
)

// Status returns the current status of the node.
func (n *Node) Status() Status {
	m, regions := n.mesh, n.Regions()
	st := Status{
		ID: n.ID(), Name: n.cfg.Name, Dir: n.cfg.Dir, Version: n.cfg.Version, Gateway: n.cfg.Gateway, Slots: n.cfg.Slots,
		Addrs: m.Addrs(), Mesh: m.MeshID(), Region: m.Region(), Regions: regions, Roles: m.Roles(n.ID()),
		Peers: len(n.cluster.Others(m.Alive())) + remoteMembers(regions), Draining: n.Draining(), Paused: n.pause.State(),
		Copying: n.pending.Count(), RSSBytes: residentMemory(), ClockOffset: n.clock.Offset().Seconds(),
		Health: m.HealthScore(), GossipBytes: m.GossipBytes(), Reachability: n.Reachability(), Traffic: m.Traffic(),
		Refused: n.refused.All(), Sent: n.wire.Sent(), Received: n.wire.Received(),
	}
	older := m.LegacyMembers()
	for _, member := range n.cluster.Offline() {
		if _, running := older[member.ID]; !running {
			st.Away++
		}
	}
	if t := m.Twin(); t != nil {
		st.Twin = &Twin{Name: t.Name, Addrs: t.Addrs}
	}
	if err := n.store.Room(); err != nil {
		st.Full = err.Error()
	}
	st.Blocks, st.Bytes = n.store.Stats()
	st.Running, st.Queued = n.engine.Load(n.group.Context())
	return st
}

// residentMemory returns the resident set size of this process in bytes, or 0 if it is unknown.
func residentMemory() int64 {
	text, _ := os.ReadFile("/proc/self/statm")
	fields := strings.Fields(string(text))
	if len(fields) < 2 {
		return 0
	}
	pages, _ := strconv.ParseInt(fields[1], 10, 64)
	return pages * int64(os.Getpagesize())
}

// Reachability describes whether other members can dial a node, and how it compensates if they
// cannot. Its lists are never nil.
type Reachability struct {
	// State is "public" if members can dial the node and "private" if they cannot. It is "unknown" if
	// no member has tried yet, or if NAT is false.
	State string `json:"state"`
	// Outside is false if every listen address is on loopback, which turns NAT and Relay off.
	Outside  bool      `json:"outside"`
	NAT      bool      `json:"nat"`      // it probes its reachability, maps its port and punches holes
	Relay    bool      `json:"relay"`    // it may relay for others and use them as relays
	Open     []string  `json:"open"`     // addresses at which a member has reached it
	Mapped   []string  `json:"mapped"`   // addresses that a router forwards to it
	Observed []string  `json:"observed"` // its addresses as members in other networks see them
	Relays   []peer.ID `json:"relays"`   // members through which it can be reached
	Serving  bool      `json:"serving"`  // it acts as a relay
	Relayed  []peer.ID `json:"relayed"`  // members that are connected only through a relay
	Direct   int       `json:"direct"`   // members that are connected directly
}

// Reachability reports whether other members can dial this node.
func (n *Node) Reachability() Reachability {
	r := n.mesh.Reachability()
	return Reachability{
		State: r.State, Outside: r.Outside, NAT: r.NAT, Relay: r.Relay, Serving: r.Serving, Direct: r.Direct,
		Open: nonNil(r.Open), Mapped: nonNil(r.Mapped), Observed: nonNil(r.Observed), Relays: nonNil(r.Relays), Relayed: nonNil(r.Relayed),
	}
}

// nonNil makes a list encode as [] instead of null.
func nonNil[T any](list []T) []T { return append([]T{}, list...) }
