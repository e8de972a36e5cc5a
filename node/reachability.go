package node

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/mesh"
)

// Reachability is whether other members can dial a node, and what it does about
// it. Lists are empty rather than nil.
type Reachability struct {
	// State is unknown (nobody could be asked yet, or asking is off), public
	// (members can dial this node) or private (they cannot).
	State string `json:"state"`
	// Outside is false when every listen address is loopback: then NAT and Relay
	// are off whatever the configuration says.
	Outside  bool      `json:"outside"`
	NAT      bool      `json:"nat"`      // it asks members, maps its port and punches holes
	Relay    bool      `json:"relay"`    // it relays for others, and is reached through them
	Open     []string  `json:"open"`     // addresses at which a member reached it
	Mapped   []string  `json:"mapped"`   // addresses that a router maps to it
	Observed []string  `json:"observed"` // where it seems to be, to members of other networks
	Relays   []peer.ID `json:"relays"`   // members through which it can be reached
	Serving  bool      `json:"serving"`  // it is a relay for members that cannot be dialed
	Relayed  []peer.ID `json:"relayed"`  // members that are connected through a relay alone
	Direct   int       `json:"direct"`   // members that are connected without one
}

// Reachability is whether other members can dial this node.
func (n *Node) Reachability() Reachability { return reachabilityOf(n.mesh.Reachability()) }

// Seeking is where a node that no member has let in yet looks for one, HOST:PORT; nothing
// for all others.
func (n *Node) Seeking() []string { return n.mesh.Seeking() }

func reachabilityOf(r mesh.Reachability) Reachability {
	return Reachability{
		State: r.State, Outside: r.Outside, NAT: r.NAT, Relay: r.Relay, Serving: r.Serving, Direct: r.Direct,
		Open: orEmpty(r.Open), Mapped: orEmpty(r.Mapped), Observed: orEmpty(r.Observed),
		Relays: orEmpty(r.Relays), Relayed: orEmpty(r.Relayed),
	}
}

// orEmpty makes JSON write [] and not null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
