package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Status describes a node.
type Status struct {
	Ownership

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
	Draining bool     `json:"draining"`           // it accepts no new work and no new copies
	Paused   *Pause   `json:"paused"`             // why it accepts no work for now; normally nil
	Portable bool     `json:"portable,omitempty"` // it may sleep or leave at any time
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

	// Behind is nil unless the node may lack changes to the tree.
	Behind *Behind `json:"behind,omitempty"`
	Voters Voters  `json:"voters"`

	// Twin is another running node with this one's identity, as after its directory was copied. It is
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
func (s Status) Neighbours() int {
	count := s.Peers
	for _, r := range s.Regions {
		if !r.Own {
			count -= r.Members
		}
	}
	return count
}

// Region is a part of the mesh, as one node sees it.
type Region struct {
	Name    string     `json:"name"`
	Own     bool       `json:"own"`     // this node belongs to it
	Members int        `json:"members"` // that are alive
	Slots   int        `json:"slots"`
	Free    int        `json:"free"`  // slots with no running or queued task
	Heard   *time.Time `json:"heard"` // when one of its members last reported on it; nil for never
}

// Twin is a node that runs with the identity of another.
type Twin struct {
	Name  string   `json:"name"`
	Addrs []string `json:"addrs"`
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

// Traffic counts the stream bytes exchanged with members over one libp2p protocol. It excludes the
// overhead of encryption, the muxer and TCP.
type Traffic struct {
	ReceivedBytes int64 `json:"received_bytes"`
	SentBytes     int64 `json:"sent_bytes"`
}

// Behind describes a stationary node that has not reached a majority of the stationary storing nodes since it started.
type Behind struct {
	Offline []string `json:"offline"` // the names of the others
	// HeldUntil is when the node serves the tree without them. It is zero after that.
	HeldUntil time.Time `json:"held_until,omitzero"`
}
