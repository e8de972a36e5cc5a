package mesh

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// Config configures a Mesh. The zero value of a field selects its default.
type Config struct {
	// Dir holds keys, certificates and the addresses of known peers. Required.
	Dir string
	// Name is the display name, truncated to 64 bytes. The default is the host name.
	Name string
	// Version is the program's version, for display.
	Version string
	// Listen holds TCP multiaddrs. The default is all IPv4 and IPv6 addresses. Port 0 means the
	// port of the previous run if it is free, and otherwise any port.
	Listen []string
	// Announce holds addresses to advertise in addition to the detected ones. See ParseAnnounce.
	Announce []string
	// Join is an invitation token. If the node already belongs to the token's mesh, only the
	// token's addresses are used.
	Join string
	// Holds describes the data that the node has in its current mesh, such as "3 files", or returns
	// "" for no data. A one-node mesh without data is abandoned in favor of a token's mesh.
	// Nil means no data.
	Holds func() (string, error)
	// HasVoters reports whether the region keeps its keys on voters. Nil means that it does not.
	HasVoters func() bool
	// Bootstrap holds addresses of members, each ending in /p2p/ID, to dial in addition to those in
	// the token and the address book. Later runs dial them too.
	Bootstrap []string
	// NoNAT disables reachability probes, port mapping and hole punching. NoRelay disables both
	// serving as a relay and using one. All of these are also off when every listen address is
	// loopback.
	NoNAT   bool
	NoRelay bool
	// MDNS enables discovery of members on the local network. It requires a listen address that is
	// not loopback, because it multicasts on every interface.
	MDNS bool
	// Boot distinguishes this run of the node from others. The default is random.
	Boot uint64
	// Slots is how many tasks the node runs at once. The default is the number of cores.
	Slots int
	// Portable tells the other members that the node may sleep or leave at any time.
	Portable bool
	// NoDHTRefresh disables the periodic refresh of the Kademlia table, which dominates the cost of
	// running many nodes in one process.
	NoDHTRefresh bool
	// Volatile skips fsync for membership files. It is for meshes that end with their process.
	Volatile bool
	// Region names the node's gossip group. The default is the region of the previous run, then the
	// inviter's region, then protocol.DefaultRegion.
	Region string
	// RegionLimit is the maximum number of members in the node's region. The default is 256.
	RegionLimit int
	// Calm slows the failure detector to this multiple of its WAN timing. It is for many nodes in
	// one process, which answer late when the machine is busy. Zero selects LAN timing.
	Calm int
	// GreetGap is the minimum pause between first dials to live members. In a process with many
	// nodes it spreads out the handshakes, at the cost of a slower full mesh.
	GreetGap time.Duration
	// Seen caches verified certificates and may be shared by the nodes of one process. The default
	// is a private cache.
	Seen *protocol.Seen
	// Clock supplies the time for checking certificates. The default is time.Now.
	Clock func() time.Time
	// Refused is called with the cause, such as RefusedReplay, whenever a gossip message is
	// rejected. It must not block.
	Refused func(cause api.Refusal)
	// Transport replaces TCP in a testnet. It must accept /ip4/A/tcp/P addresses.
	Transport Transport
	// Watch is called for every change of a member's state, for the testnet. It runs with a lock
	// held and must return at once.
	Watch func(p peer.ID, state string)
	// Logger receives log records. The default discards them.
	Logger *slog.Logger

	dualStack  bool // the node also listens on anyIPv6, if it can
	external   bool // the node listens on a real interface other than loopback
	onLoopback bool // for tests: traverse NATs on loopback too, but leave routers alone
	// counting lets tests wrap the resource manager, which sees all streams and connections.
	counting func(network.ResourceManager) network.ResourceManager
}

// Transport constructs the transport for a host's connections.
type Transport func(transport.Upgrader, network.ResourceManager) (transport.Transport, error)

// Limits on what a member stores about others and sends to them.
const (
	// spareConns is the allowance beyond one connection for each member of the region. It covers
	// other regions, duplicates from simultaneous dials, and joining nodes.
	spareConns = 32
	// maxBootstrap bounds Config.Bootstrap.
	maxBootstrap = 64
)

func (c Config) withDefaults() Config {
	if c.Name == "" {
		c.Name, _ = os.Hostname()
	}
	c.Name = protocol.Cut(c.Name, view.MaxName)
	c.Version = protocol.Cut(c.Version, view.MaxVersion)
	if len(c.Listen) == 0 {
		c.Listen = []string{anyIPv4}
		c.dualStack = true
	}
	c.Slots = cmp.Or(c.Slots, runtime.NumCPU())
	c.RegionLimit = cmp.Or(c.RegionLimit, protocol.MaxRegionMembers)
	c.Seen = cmp.Or(c.Seen, &protocol.Seen{})
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.Boot = cmp.Or(c.Boot, rand.Uint64()|1)
	if c.Clock == nil {
		c.Clock = time.Now
	}
	c.external = c.onLoopback || c.Transport == nil && listensExternally(c.Listen)
	return c
}

func (c Config) validate() error {
	if c.Dir == "" {
		return errors.New("opening a mesh: no directory given")
	}
	if len(c.Listen) > link.MaxAddrs {
		return fmt.Errorf("opening a mesh: %d listen addresses, at most %d", len(c.Listen), link.MaxAddrs)
	}
	validSlots := 0 <= c.Slots && c.Slots <= view.MaxSlots
	validLimit := 1 <= c.RegionLimit && c.RegionLimit <= protocol.MaxRegionMembers
	if !validSlots || !validLimit {
		return fmt.Errorf("opening a mesh: %d slots in a region of %d: at most %d and %d", c.Slots, c.RegionLimit, view.MaxSlots, protocol.MaxRegionMembers)
	}
	if c.Region != "" {
		if err := protocol.CheckRegion(c.Region); err != nil {
			return fmt.Errorf("opening a mesh: %w", err)
		}
	}
	for _, text := range c.Listen {
		if err := CheckListen(text); err != nil {
			return fmt.Errorf("opening a mesh: listening: %w", err)
		}
	}
	if len(c.Announce) > maxAnnounce {
		return fmt.Errorf("opening a mesh: %d announced addresses, at most %d", len(c.Announce), maxAnnounce)
	}
	for _, text := range c.Announce {
		if _, err := ParseAnnounce(text); err != nil {
			return fmt.Errorf("opening a mesh: announcing: %w", err)
		}
	}
	if len(c.Bootstrap) > maxBootstrap {
		return fmt.Errorf("opening a mesh: %d bootstrap addresses, at most %d", len(c.Bootstrap), maxBootstrap)
	}
	for _, text := range c.Bootstrap {
		if _, err := ParseBootstrap(text); err != nil {
			return err
		}
	}
	return nil
}

// ParseBootstrap parses the address of a member, which must end in /p2p/ID.
func ParseBootstrap(text string) (peer.AddrInfo, error) {
	info, err := peer.AddrInfoFromString(text)
	if err != nil || len(info.Addrs) == 0 {
		return peer.AddrInfo{}, fmt.Errorf("member address %q: it should look like /ip4/192.0.2.7/tcp/4001/p2p/12D3KooW..., "+
			"as status prints it on the other node", text)
	}
	return *info, nil
}

// CheckListen returns an error if text is not a valid listen address.
func CheckListen(text string) error {
	_, err := parseListen(text)
	return err
}

// parseListen accepts /ip4/A/tcp/P and /ip6/A/tcp/P and nothing else.
func parseListen(text string) (ma.Multiaddr, error) {
	addr, err := ma.NewMultiaddr(text)
	if err != nil {
		return nil, fmt.Errorf("%q is not a multiaddr like /ip4/0.0.0.0/tcp/4001: %w", text, err)
	}
	parts := addr.Protocols()
	isTCP := len(parts) == 2 && parts[1].Code == ma.P_TCP
	if !isTCP || parts[0].Code != ma.P_IP4 && parts[0].Code != ma.P_IP6 {
		return nil, fmt.Errorf("%q: only TCP is served, at an address like /ip4/0.0.0.0/tcp/4001", text)
	}
	return addr, nil
}

// listensExternally reports whether any listen address is reachable from other machines.
func listensExternally(listen []string) bool {
	return slices.ContainsFunc(listen, func(text string) bool {
		a, err := parseListen(text)
		return err == nil && !manet.IsIPLoopback(a)
	})
}

// natOn and relayOn report whether a feature is both enabled and useful.
func (c Config) natOn() bool { return !c.NoNAT && c.external }

func (c Config) relayOn() bool { return !c.NoRelay && c.external }
