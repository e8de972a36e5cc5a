package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/data/ipfs"
	"github.com/meshnode/meshnode/protocol"
)

// Errors about a private network of IPFS.
var (
	// ErrNoIPFS: the node is in no network of IPFS.
	ErrNoIPFS = errors.New("this node is in no IPFS network")
	// ErrNoIPFSPeer: no IPFS node is connected, or one cannot be reached.
	ErrNoIPFSPeer = ipfs.ErrNoPeer
	// ErrNotOnIPFS: no connected IPFS node gave a block in time.
	ErrNotOnIPFS = ipfs.ErrAbsent
	// ErrSwarmKey: a file is no key of a private network; ErrSwarmKeyFile: it cannot be
	// read.
	ErrSwarmKey, ErrSwarmKeyFile = ipfs.ErrSwarmKey, ipfs.ErrKeyFile
	// ErrIPFSListen: the node cannot listen for IPFS nodes where it is to.
	ErrIPFSListen = ipfs.ErrListen
	// ErrForeign: a DAG holds what the mesh cannot.
	ErrForeign = ipfs.ErrForeign
	// ErrNotPublished: the DAG was not published to IPFS nodes.
	ErrNotPublished = ipfs.ErrNotPublished
)

// Publication is a DAG that is served to IPFS nodes.
type Publication = ipfs.Publication

// IPFSStatus is the node's second host, which is in a network of IPFS.
type IPFSStatus struct {
	ID    peer.ID   `json:"id"`
	Addrs []string  `json:"addrs"` // each ends in /p2p/ID
	Peers []peer.ID `json:"peers"` // that are connected
}

// IPFSFetch says what to fetch from IPFS nodes.
type IPFSFetch struct {
	CID  protocol.CID  `json:"cid"`
	From []string      `json:"from"` // addresses to connect to first
	Wait time.Duration `json:"wait"` // for the next block; 0 is a minute
}

// IPFSFetched is what came of it.
type IPFSFetched struct {
	CID    protocol.CID `json:"cid"`
	Blocks int          `json:"blocks"`
	Bytes  int64        `json:"bytes"`  // of the blocks
	Copies int          `json:"copies"` // nodes that hold all of it
}

// maxIPFSFrom bounds the addresses of one fetch.
const maxIPFSFrom = 16

// CheckIPFSAddress holds that a text is an address of an IPFS node, ending in /p2p/ID.
func CheckIPFSAddress(addr string) error { return ipfs.CheckAddress(addr) }

// joinIPFS starts the node's host in the network of its swarm key, if it has one.
func (n *Node) joinIPFS() error {
	if n.swarmKey == nil {
		return nil
	}
	h, err := ipfs.Start(ipfs.Config{
		Dir: n.cfg.Dir, SwarmKey: n.swarmKey, Listen: n.cfg.IPFSListen, Version: n.cfg.Version,
		Meta: n.store, Open: n.Blocks, Logger: n.log,
	})
	if err != nil {
		return err
	}
	n.ipfs.Store(h)
	return nil
}

// leaveIPFS ends it.
func (n *Node) leaveIPFS() error {
	if h := n.ipfs.Load(); h != nil {
		return h.Close()
	}
	return nil
}

func (n *Node) onIPFS() (*ipfs.Host, error) {
	h := n.ipfs.Load()
	if h == nil {
		return nil, ErrNoIPFS
	}
	return h, nil
}

// IPFS is the node's host in a network of IPFS. It fails with ErrNoIPFS, as all calls
// about that do.
func (n *Node) IPFS() (IPFSStatus, error) {
	h, err := n.onIPFS()
	if err != nil {
		return IPFSStatus{}, err
	}
	return IPFSStatus{ID: h.ID(), Addrs: h.Addrs(), Peers: h.Peers()}, nil
}

// ConnectIPFS connects to an IPFS node. It fails with ErrInput, ErrNoIPFS and ErrNoIPFSPeer.
func (n *Node) ConnectIPFS(ctx context.Context, addr string) error {
	h, err := n.onIPFS()
	if err != nil {
		return err
	}
	if err := h.Connect(ctx, addr); errors.Is(err, ipfs.ErrAddress) {
		return fmt.Errorf("%w: %w", ErrInput, err)
	} else {
		return err
	}
}

// PublishIPFS serves the DAG under a root to IPFS nodes, wherever in the mesh its blocks
// are, until it is unpublished. It does not keep it: that is what pins are for. It fails
// with ErrNotFound, and with ErrInput when too much would be published.
func (n *Node) PublishIPFS(ctx context.Context, root protocol.CID) (Publication, error) {
	if err := checkCID(root); err != nil {
		return Publication{}, err
	}
	h, err := n.onIPFS()
	if err != nil {
		return Publication{}, err
	}
	p, err := h.Publish(ctx, root)
	if errors.Is(err, ipfs.ErrTooMany) {
		err = fmt.Errorf("%w: publishing %s: %w", ErrInput, root, err)
	}
	return p, notFound(root, err)
}

// UnpublishIPFS ends that. It fails with ErrNotPublished.
func (n *Node) UnpublishIPFS(root protocol.CID) error {
	if err := checkCID(root); err != nil {
		return err
	}
	h, err := n.onIPFS()
	if err != nil {
		return err
	}
	return h.Unpublish(root)
}

// PublishedIPFS is what this node serves to IPFS nodes. It fails with ErrNoIPFS.
func (n *Node) PublishedIPFS() ([]Publication, error) {
	h, err := n.onIPFS()
	if err != nil {
		return nil, err
	}
	return h.Published(), nil
}

// FetchIPFS fetches a DAG from IPFS nodes and keeps it as Add does. What fails leaves
// none of its blocks behind. It fails with ErrInput, ErrNoIPFS, ErrNoIPFSPeer, ErrNotOnIPFS
// and ErrForeign.
func (n *Node) FetchIPFS(ctx context.Context, o IPFSFetch, progress Progress) (IPFSFetched, error) {
	h, err := n.onIPFS()
	if err != nil {
		return IPFSFetched{}, err
	}
	switch {
	case !o.CID.Defined():
		return IPFSFetched{}, fmt.Errorf("%w: no CID to fetch", ErrInput)
	case len(o.From) > maxIPFSFrom:
		return IPFSFetched{}, fmt.Errorf("%w: %d addresses to fetch from, at most %d", ErrInput, len(o.From), maxIPFSFrom)
	}
	if err := n.connectSome(ctx, o.From); err != nil {
		return IPFSFetched{}, err
	}
	hold := n.store.Hold()
	defer hold.Release()
	into := ipfsSink{&freshBlocks{store: n.store, hold: hold}}
	out := IPFSFetched{CID: o.CID}
	err = h.Fetch(ctx, o.CID, into, o.Wait, func(done ipfs.Fetched) {
		out.Blocks, out.Bytes = done.Blocks, done.Bytes
		if progress != nil {
			progress(done.Bytes, 0)
		}
	})
	if err != nil {
		into.discard(ctx, n.log)
		return IPFSFetched{}, err
	}
	defer n.store.Guard([]protocol.CID{o.CID})()
	if out.Copies, _, err = n.keepDAG(ctx, o.CID, time.Time{}); err != nil {
		return IPFSFetched{}, err
	}
	return out, nil
}

// connectSome connects to those of some IPFS nodes that can be reached: one is enough.
func (n *Node) connectSome(ctx context.Context, addrs []string) error {
	var failed error
	reached := len(addrs) == 0
	for _, addr := range addrs {
		err := n.ConnectIPFS(ctx, addr)
		if err != nil && !errors.Is(err, ErrNoIPFSPeer) {
			return err
		}
		reached = reached || err == nil
		failed = errors.Join(failed, err)
	}
	if reached {
		return nil
	}
	return failed
}

// ipfsSink keeps what is fetched, and finds what is here.
type ipfsSink struct{ *freshBlocks }

// Get implements ipfs.Sink.
func (s ipfsSink) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	return s.store.Get(ctx, c)
}
