package api

import (
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Errors of a private IPFS network.
var (
	// ErrNoIPFS reports that the node was not configured to join an IPFS network.
	ErrNoIPFS = errors.New("this node is in no IPFS network")
	// ErrNoIPFSPeer reports that no IPFS node is connected, or that one cannot be reached.
	ErrNoIPFSPeer = errors.New("no connection to an IPFS node")
	// ErrNotOnIPFS reports that no connected IPFS node sent a block in time.
	ErrNotOnIPFS = errors.New("no connected IPFS node sent it")
	// ErrForeign reports that a DAG contains a block that the mesh cannot store.
	ErrForeign = errors.New("it contains unsupported blocks " +
		"(a mesh stores only raw, dag-pb and dag-cbor blocks of up to 2 MiB, with CIDv1 and sha2-256)")
	// ErrNotPublished reports that the DAG is not published.
	ErrNotPublished = errors.New("not published")
)

// Publication is a DAG that is served to IPFS nodes.
type Publication struct {
	CID    protocol.CID `json:"cid"`
	Blocks int          `json:"blocks"`
	Bytes  int64        `json:"bytes"` // of the blocks
	At     time.Time    `json:"at"`
}

// IPFSStatus describes a node's second host, which is part of a private IPFS network.
type IPFSStatus struct {
	ID    peer.ID   `json:"id"`
	Addrs []string  `json:"addrs"` // each ends in /p2p/ID
	Peers []peer.ID `json:"peers"` // the connected IPFS nodes
}

// IPFSFetch describes a DAG to fetch from IPFS nodes.
type IPFSFetch struct {
	CID  protocol.CID  `json:"cid"`
	From []string      `json:"from"` // addresses to connect to first
	Wait time.Duration `json:"wait"` // the timeout for each block; the default is a minute
}

// IPFSFetched is the result of fetching a DAG from IPFS nodes.
type IPFSFetched struct {
	CID    protocol.CID `json:"cid"`
	Blocks int          `json:"blocks"`
	Bytes  int64        `json:"bytes"`  // the total size of the blocks
	Copies int          `json:"copies"` // the number of nodes that hold the whole DAG
}
