package ipfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/boxo/bitswap"
	"github.com/ipfs/boxo/bitswap/network/bsnet"
	"github.com/ipfs/boxo/exchange"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// DefaultListen is any free port on the loopback interface.
const DefaultListen = "/ip4/127.0.0.1/tcp/0"

const (
	// lowConns and highConns are the connection manager's watermarks.
	lowConns, highConns = 64, 96
	// connsGrace is how long a new connection is exempt from trimming.
	connsGrace = time.Minute
	// connectTimeout limits one connection attempt.
	connectTimeout = 15 * time.Second
	// readers limits the concurrent block reads for all peers.
	readers = 8
	// rebroadcastDelay is the interval for resending wants. The first may be lost while two hosts
	// connect, and by default bitswap waits up to a minute to resend it.
	rebroadcastDelay = time.Second
)

// Errors that callers can test for with errors.Is.
var (
	// ErrAddress means that a string is not a valid peer address.
	ErrAddress = errors.New("not the address of an IPFS node, like /ip4/192.0.2.7/tcp/4001/p2p/ID")
	// ErrListen means that the host cannot listen on its configured address.
	ErrListen = errors.New("listening for IPFS nodes")
)

// Config configures a Host.
type Config struct {
	Dir      string   // existing directory for the host's private key
	SwarmKey pnet.PSK // of the private network; required
	Listen   string   // a multiaddr; the default is DefaultListen
	Version  string   // the program's version, for the user agent
	Meta     Meta     // stores the publications; required
	// Open returns a Getter for the DAG under root, wherever its blocks are in the mesh.
	Open   func(ctx context.Context, root protocol.CID) storage.Getter
	Logger *slog.Logger // nil discards the log
}

// Host is a peer in a private IPFS network.
type Host struct {
	cfg       Config
	log       *slog.Logger
	host      host.Host
	bitswap   swapper
	published *published
	stop      func() error // runs once
}

// swapper is the part of Bitswap that a Host uses. It keeps importers from compiling Bitswap's generic
// types again.
type swapper interface {
	NewSession(context.Context) exchange.Fetcher
	Close() error
}

// Start creates the host, listens and serves the published DAGs.
func Start(cfg Config) (*Host, error) {
	if len(cfg.SwarmKey) == 0 { // without a key, libp2p would join the public network
		return nil, ErrSwarmKey
	}
	cfg.Listen = cmp.Or(cfg.Listen, DefaultListen)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	key, err := identity(cfg.Dir)
	if err != nil {
		return nil, err
	}
	published, err := loadPublished(cfg.Meta, cfg.Logger)
	if err != nil {
		return nil, err
	}
	conns, err := connmgr.NewConnManager(lowConns, highConns, connmgr.WithGracePeriod(connsGrace))
	if err != nil {
		return nil, fmt.Errorf("creating the IPFS host: %w", err)
	}
	resources, err := rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(rcmgr.DefaultLimits.AutoScale()), rcmgr.WithMetricsDisabled())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("creating the IPFS host: %w", err), conns.Close())
	}
	node, err := tcphost.New(tcphost.Config{
		Key: key, Resources: resources, Conns: conns, SwarmKey: cfg.SwarmKey, UserAgent: "meshnode/" + cfg.Version,
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("creating the IPFS host: %w", err), conns.Close(), resources.Close())
	}
	if err := listen(node, cfg.Listen); err != nil {
		return nil, errors.Join(err, node.Close())
	}
	h := &Host{cfg: cfg, log: cfg.Logger, host: node, published: published}
	ctx, cancel := context.WithCancel(context.Background())
	h.bitswap = bitswap.New(ctx, bsnet.NewFromIpfsHost(node), nil, blockstore{h},
		bitswap.EngineBlockstoreWorkerCount(readers), bitswap.WithoutDuplicatedBlockStats(),
		bitswap.RebroadcastDelay(rebroadcastDelay), bitswap.ProviderSearchDelay(rebroadcastDelay))
	h.stop = sync.OnceValue(func() error {
		cancel() // stops bitswap's workers
		return errors.Join(h.bitswap.Close(), node.Close())
	})
	return h, nil
}

// listen opens the listener explicitly, because libp2p only logs a failure to listen at startup.
func listen(node host.Host, text string) error {
	addr, err := ma.NewMultiaddr(text)
	if err == nil {
		err = node.Network().Listen(addr)
	}
	if err != nil {
		return fmt.Errorf("%w at %s: %w", ErrListen, text, err)
	}
	return nil
}

// Close stops the host and waits for it. It may be called more than once.
func (h *Host) Close() error { return h.stop() }

// ID returns the host's peer ID, which differs from the node's ID in the mesh.
func (h *Host) ID() peer.ID { return h.host.ID() }

// Addrs returns the host's addresses, each ending in /p2p/ID.
func (h *Host) Addrs() []string {
	full, _ := peer.AddrInfoToP2pAddrs(host.InfoFromHost(h.host)) // fails only for an empty ID
	out := make([]string, len(full))
	for i, a := range full {
		out[i] = a.String()
	}
	return out
}

// Peers returns the connected peers, sorted by ID.
func (h *Host) Peers() []peer.ID {
	peers := h.host.Network().Peers()
	slices.Sort(peers)
	return peers
}

// CheckAddress returns ErrAddress unless addr is valid for Connect.
func CheckAddress(addr string) error {
	_, err := parseAddress(addr)
	return err
}

func parseAddress(text string) (*peer.AddrInfo, error) {
	info, err := peer.AddrInfoFromString(text)
	if err != nil || len(info.Addrs) == 0 {
		return nil, fmt.Errorf("%q: %w", text, ErrAddress)
	}
	if _, err := info.Addrs[0].ValueForProtocol(ma.P_TCP); err != nil {
		return nil, fmt.Errorf("%q: %w; a private network speaks TCP only", text, ErrAddress)
	}
	return info, nil
}

// Connect connects to the peer at addr. It may return ErrAddress or api.ErrNoIPFSPeer.
func (h *Host) Connect(ctx context.Context, addr string) error {
	info, err := parseAddress(addr)
	if err != nil {
		return err
	}
	if info.ID == h.host.ID() {
		return fmt.Errorf("%q: %w: it is this host's own", addr, ErrAddress)
	}
	dialing, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	switch err := h.host.Connect(dialing, *info); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	default: // libp2p's error has a line for each address and attempt
		h.log.Debug("ipfs peer not reached", "addr", addr, "error", err)
		return fmt.Errorf("%w at %s", api.ErrNoIPFSPeer, addr)
	}
}
