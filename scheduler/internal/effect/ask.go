package effect

import (
	"cmp"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Question is the type of a request.
type Question string

const (
	AskHeld   Question = "held"   // report which of the roots and blocks are stored
	AskHold   Question = "hold"   // fetch and store the roots and blocks
	AskKeep   Question = "keep"   // store the job's manifest
	AskCommit Question = "commit" // store the fact that the job is committed
)

// Ask is an effect that sends a request to a node, which may be this node. The caller reports the
// reply or failure to the machine's Answered method, and heartbeats before the reply to its Alive
// method.
type Ask struct {
	To       peer.ID
	Question Question
	Roots    []protocol.CID // whole DAGs
	Blocks   []protocol.CID // single blocks, without their descendants
	Sources  []peer.ID      // AskHold: the nodes that hold the content
	Round    int
	Last     bool // in a Settlement: the request is about the blocks that link the parts
	Copies   int  // AskCommit: the number of copies that the job runs with
	First    bool // AskHold: no node whose copies count has the content yet

	// The fields of an Access.
	Name   protocol.EntryName
	Ballot protocol.Stamp
	Entry  protocol.Signed
}

// Reply is the outcome of an Ask.
type Reply struct {
	Ask  Ask
	Boot uint64 // the node's boot ID, if it replied
	Held []bool // AskHeld: one for each root, then one for each block
	// Draining means that the node is about to leave, so its copies do not count.
	Draining bool
	// Full means that the node has no free space.
	Full bool
	// Took is the number of roots or blocks, from the first, that a node stored before it refused an AskHold.
	Took int
	Told *protocol.Told // the reply to an Access
	// Refused is the reason that the node rejected the request, and Gone the reason that it could
	// not be reached. Both are empty on success.
	Refused, Gone string
}

// OK reports whether the request has succeeded.
func (r *Reply) OK() bool { return r.Refused == "" && r.Gone == "" }

// Why returns the reason that the request has failed, or "".
func (r *Reply) Why() string { return cmp.Or(r.Gone, r.Refused) }

func (Ask) effect() {}
