package node

import (
	"context"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/compat/ipfs"
	"github.com/meshnode/meshnode/protocol"
)

// Errors of a private IPFS network.
var (
	// ErrNoIPFS reports that the node has no swarm key. Every IPFS method may fail with it.
	ErrNoIPFS = api.ErrNoIPFS
	// ErrNoIPFSPeer reports that no IPFS node is connected, or that one is unreachable.
	ErrNoIPFSPeer = api.ErrNoIPFSPeer
	// ErrNotOnIPFS reports that no connected IPFS node sent a block in time.
	ErrNotOnIPFS = api.ErrNotOnIPFS
	// ErrSwarmKey reports a malformed swarm key, and ErrSwarmKeyFile an unreadable one.
	ErrSwarmKey, ErrSwarmKeyFile = ipfs.ErrSwarmKey, ipfs.ErrKeyFile
	// ErrIPFSListen reports that the node cannot listen on Config.IPFSListen.
	ErrIPFSListen = ipfs.ErrListen
	// ErrForeign reports that a DAG uses a format that the mesh cannot store.
	ErrForeign = api.ErrForeign
	// ErrNotPublished reports that a DAG is not published.
	ErrNotPublished = api.ErrNotPublished
)

// Types of a private IPFS network.
type (
	// Publication is a DAG that is served to IPFS nodes. See [api.Publication].
	Publication = api.Publication
	// IPFSStatus describes the node's host in the IPFS network. See [api.IPFSStatus].
	IPFSStatus = api.IPFSStatus
	// IPFSFetch describes a DAG to fetch from IPFS nodes. See [api.IPFSFetch].
	IPFSFetch = api.IPFSFetch
	// IPFSFetched is the result of a fetch. See [api.IPFSFetched].
	IPFSFetched = api.IPFSFetched
)

// CheckIPFSAddress fails unless addr is a multiaddr that ends in /p2p/ID.
func CheckIPFSAddress(addr string) error { return ipfs.CheckAddress(addr) }

// IPFS describes the node's host in the IPFS network. It fails with ErrNoIPFS.
func (n *Node) IPFS() (IPFSStatus, error) { return n.features.ipfs.Status() }

// ConnectIPFS connects to an IPFS node. It fails with ErrInput, ErrNoIPFS and ErrNoIPFSPeer.
func (n *Node) ConnectIPFS(ctx context.Context, addr string) error {
	return n.features.ipfs.Connect(ctx, addr)
}

// PublishIPFS serves a DAG to IPFS nodes, from wherever in the mesh its blocks are. It does not pin
// the DAG. It fails with ErrNotFound, and with ErrInput if too much would be published.
func (n *Node) PublishIPFS(ctx context.Context, root protocol.CID) (Publication, error) {
	return n.features.ipfs.Publish(ctx, root)
}

// UnpublishIPFS stops serving a DAG. It fails with ErrNotPublished.
func (n *Node) UnpublishIPFS(root protocol.CID) error { return n.features.ipfs.Unpublish(root) }

// PublishedIPFS returns the DAGs that this node serves to IPFS nodes. It fails with ErrNoIPFS.
func (n *Node) PublishedIPFS() ([]Publication, error) { return n.features.ipfs.Published() }

// FetchIPFS fetches a DAG from IPFS nodes and keeps it as Add does. A failed fetch leaves no blocks
// behind. It fails with ErrInput, ErrNoIPFS, ErrNoIPFSPeer, ErrNotOnIPFS and ErrForeign.
func (n *Node) FetchIPFS(ctx context.Context, o IPFSFetch, progress Progress) (IPFSFetched, error) {
	return n.features.ipfs.Fetch(ctx, o, progress)
}
