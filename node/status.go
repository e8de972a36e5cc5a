package node

import "github.com/meshnode/meshnode/api"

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

// Reachability describes whether other members can dial a node, and how it compensates if they cannot. See [api.Reachability].
type Reachability = api.Reachability

// Status returns the current status of the node.
func (n *Node) Status() Status {
	st := n.core.Status()
	st.Gateway = n.cfg.Gateway
	return st
}

// Reachability reports whether other members can dial this node.
func (n *Node) Reachability() Reachability { return n.core.Reachability() }
