package ipfs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/boxo/bitswap"
	"github.com/ipfs/boxo/bitswap/network/bsnet"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// DefaultListen is this machine alone, at any free port.
const DefaultListen = "/ip4/127.0.0.1/tcp/0"

const (
	// lowConns and highConns are between how many connections the host is kept.
	lowConns, highConns = 64, 96
	// connsGrace is how long a new connection is left alone.
	connsGrace = time.Minute
	// connectWithin bounds one attempt to connect.
	connectWithin = 15 * time.Second
	// readers bounds the blocks that are read at once for all peers.
	readers = 8
	// askAgain is when a want is sent again: a first one may get lost while two hosts
	// connect, and bitswap leaves it at that for up to a minute.
	askAgain = time.Second
)

// Errors that callers may want to tell apart.
var (
	// ErrAddress: a text is no address of a peer.
	ErrAddress = errors.New("not the address of an IPFS node, like /ip4/192.0.2.7/tcp/4001/p2p/ID")
	// ErrNoPeer: no IPFS node is connected, or one cannot be reached.
	ErrNoPeer = errors.New("no connection to an IPFS node")
	// ErrListen: the host cannot listen where it is to.
	ErrListen = errors.New("listening for IPFS nodes")
)

// Config configures a Host.
type Config struct {
	Dir      string   // where the host's own key is kept; it exists
	SwarmKey pnet.PSK // of the private network; required
	Listen   string   // multiaddr; DefaultListen
	Version  string   // of the program, for people
	Meta     Meta     // keeps what is published; required
	// Open reads the DAG under a root, wherever in the mesh its blocks are.
	Open   func(ctx context.Context, root protocol.CID) storage.Getter
	Logger *slog.Logger // discards
}

// Host is a peer of a private network of IPFS.
type Host struct {
	cfg       Config
	log       *slog.Logger
	host      host.Host
	bitswap   *bitswap.Bitswap
	published *published

	ctx     context.Context // ends with the host: bitswap's workers hang on it
	cancel  context.CancelFunc
	closing sync.Once
	err     error // of closing
}

// Start makes the host, listens, and serves what was published.
func Start(cfg Config) (*Host, error) {
	if len(cfg.SwarmKey) == 0 { // libp2p would be in the public network then
		return nil, ErrSwarmKey
	}
	if cfg.Listen == "" {
		cfg.Listen = DefaultListen
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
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
		return nil, fmt.Errorf("making the IPFS host: %w", err)
	}
	resources, err := rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(rcmgr.DefaultLimits.AutoScale()), rcmgr.WithMetricsDisabled())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("making the IPFS host: %w", err), conns.Close())
	}
	node, err := tcphost.New(tcphost.Config{
		Key: key, Resources: resources, Conns: conns, SwarmKey: cfg.SwarmKey, UserAgent: "meshnode/" + cfg.Version,
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("making the IPFS host: %w", err), conns.Close(), resources.Close())
	}
	if err := listen(node, cfg.Listen); err != nil {
		return nil, errors.Join(err, node.Close())
	}
	h := &Host{cfg: cfg, log: cfg.Logger, host: node, published: published}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.bitswap = bitswap.New(h.ctx, bsnet.NewFromIpfsHost(node), nil, served{h},
		bitswap.EngineBlockstoreWorkerCount(readers), bitswap.WithoutDuplicatedBlockStats(),
		bitswap.RebroadcastDelay(askAgain), bitswap.ProviderSearchDelay(askAgain))
	return h, nil
}

// listen opens the listener by itself: libp2p would log what fails at its start.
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

// Close ends the host and waits. It may be called twice.
func (h *Host) Close() error {
	h.closing.Do(func() {
		h.cancel()
		h.err = errors.Join(h.bitswap.Close(), h.host.Close())
	})
	return h.err
}

// ID is the host's peer ID, which is not that of its node in the mesh.
func (h *Host) ID() peer.ID { return h.host.ID() }

// Addrs are the host's addresses, each ending in /p2p/ID.
func (h *Host) Addrs() []string {
	return addrTexts(peer.AddrInfo{ID: h.host.ID(), Addrs: h.host.Addrs()})
}

// Peers are those that are connected, in the order of their IDs.
func (h *Host) Peers() []peer.ID {
	peers := h.host.Network().Peers()
	slices.Sort(peers)
	return peers
}

// CheckAddress fails with ErrAddress unless addr can be given to Connect.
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

// Connect connects to the peer at an address. It fails with ErrAddress and ErrNoPeer.
func (h *Host) Connect(ctx context.Context, addr string) error {
	info, err := parseAddress(addr)
	if err != nil {
		return err
	}
	if info.ID == h.host.ID() {
		return fmt.Errorf("%q: %w: it is this host's own", addr, ErrAddress)
	}
	dialing, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()
	switch err := h.host.Connect(dialing, *info); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	default: // it names each address and what was tried in lines of its own
		h.log.Debug("ipfs peer not reached", "addr", addr, "error", err)
		return fmt.Errorf("%w at %s", ErrNoPeer, addr)
	}
}

func addrTexts(info peer.AddrInfo) []string {
	full, err := peer.AddrInfoToP2pAddrs(&info)
	if err != nil {
		return nil // it is an ID without a name
	}
	out := make([]string, len(full))
	for i, a := range full {
		out[i] = a.String()
	}
	return out
}
