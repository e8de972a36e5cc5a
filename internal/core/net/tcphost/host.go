// Package tcphost assembles libp2p hosts from only the parts that a mesh uses.
//
// libp2p.New links every transport even if only TCP is requested, and QUIC, WebTransport, WebRTC
// and WebSockets make up a quarter of a small program. [New] assembles the same parts in the same
// order without them. It starts the host's background services, and the host is safe for concurrent
// use.
//
// After each update of go-libp2p, compare its Config.NewNode with [New], and its TLS transport with [TLS].
//
// [TCP] is the transport, which can fall back to a [Proxy]. [Coalesce], [ShortQueue] and [Yamux]
// tune a connection for bulk data that shares it with messages.
package tcphost

import (
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/host/autonat"
	"github.com/libp2p/go-libp2p/p2p/host/basic"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	ma "github.com/multiformats/go-multiaddr"
)

// Transport constructs the transport for a host's connections.
type Transport func(transport.Upgrader, network.ResourceManager) (transport.Transport, error)

// Security constructs the security transport, which is [TLS] or a wrapper around it.
type Security func(protocol.ID, crypto.PrivKey, []upgrader.StreamMuxer) (sec.SecureTransport, error)

// Circuits constructs the transport for relayed connections, which is libp2p's client or a wrapper
// around it.
type Circuits func(host.Host, *client.Client) transport.Transport

// Config lists a host's parts. Key is required. Closing the host closes Resources and Conns.
type Config struct {
	Key       crypto.PrivKey
	Resources network.ResourceManager // default: no limits
	Conns     connmgr.ConnManager     // default: no connection is trimmed
	Transport Transport               // default: TCP
	Security  Security                // default: TLS
	Muxer     network.Multiplexer     // default: yamux with libp2p's settings
	SwarmKey  pnet.PSK                // the key of a private network, if any
	Gater     connmgr.ConnectionGater
	Circuits  Circuits // default: no relay is used
	UserAgent string
	// Addrs maps the detected addresses to the advertised ones.
	Addrs func([]ma.Multiaddr) []ma.Multiaddr
	Swarm []swarm.Option
}

func (c Config) withDefaults() Config {
	if c.Resources == nil {
		c.Resources = &network.NullResourceManager{}
	}
	if c.Conns == nil {
		c.Conns = connmgr.NullConnMgr{}
	}
	if c.Transport == nil {
		c.Transport = TCP(TCPConfig{})
	}
	if c.Security == nil {
		c.Security = TLS
	}
	if c.Muxer == nil {
		c.Muxer = yamux.DefaultTransport
	}
	return c
}

// closingHost closes the network first, as libp2p's hosts do.
type closingHost struct {
	*basichost.BasicHost
	swarm *swarm.Swarm
}

func (h *closingHost) Close() error {
	return errors.Join(h.swarm.Close(), h.BasicHost.Close())
}

// New returns a host that does not listen yet. The host assumes that it is publicly reachable and
// does not probe. If New fails, the caller must close the parts in c.
func New(c Config) (host.Host, error) {
	c = c.withDefaults()
	id, err := peer.IDFromPrivateKey(c.Key)
	if err != nil {
		return nil, fmt.Errorf("making a host: %w", err)
	}
	peers, err := pstoremem.NewPeerstore()
	if err != nil {
		return nil, fmt.Errorf("making a host: %w", err)
	}
	if err := errors.Join(peers.AddPrivKey(id, c.Key), peers.AddPubKey(id, c.Key.GetPublic())); err != nil {
		return nil, errors.Join(fmt.Errorf("making a host: %w", err), peers.Close())
	}
	bus := eventbus.NewBus()
	options := append(slices.Clip(c.Swarm), swarm.WithResourceManager(c.Resources))
	if c.Gater != nil {
		options = append(options, swarm.WithConnectionGater(c.Gater))
	}
	s, err := swarm.NewSwarm(id, peers, bus, options...)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("making a host: %w", err), peers.Close())
	}
	basic, err := basichost.NewHost(s, &basichost.HostOpts{EventBus: bus, ConnManager: c.Conns, AddrsFactory: c.Addrs, UserAgent: c.UserAgent})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("making a host: %w", err), s.Close(), peers.Close())
	}
	h := &closingHost{basic, s}
	if err := c.connect(h); err != nil {
		return nil, errors.Join(fmt.Errorf("making a host: %w", err), h.Close())
	}
	return h, nil
}

// Loopback returns a host with a new key that listens on a free port of 127.0.0.1. It is meant for
// tests and benchmarks.
func Loopback(options ...swarm.Option) (host.Host, error) {
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		return nil, fmt.Errorf("making a host: %w", err)
	}
	h, err := New(Config{Key: key, Swarm: options})
	if err != nil {
		return nil, err
	}
	if err := h.Network().Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0")); err != nil {
		return nil, errors.Join(fmt.Errorf("making a host: %w", err), h.Close())
	}
	return h, nil
}

// connect adds the transports to a host and starts it.
func (c Config) connect(h *closingHost) error {
	muxers := []upgrader.StreamMuxer{{ID: yamux.ID, Muxer: c.Muxer}}
	security, err := c.Security(libp2ptls.ID, c.Key, muxers)
	if err != nil {
		return err
	}
	up, err := upgrader.New([]sec.SecureTransport{security}, muxers, c.SwarmKey, c.Resources, c.Gater)
	if err != nil {
		return err
	}
	base, err := c.Transport(up, c.Resources)
	if err != nil {
		return err
	}
	if err := h.swarm.AddTransport(base); err != nil {
		return err
	}
	if c.Circuits != nil {
		if err := c.addCircuits(h, up); err != nil {
			return err
		}
	}
	h.Start()
	dialable, err := autonat.New(h, autonat.WithReachability(network.ReachabilityPublic))
	if err != nil {
		return err
	}
	h.SetAutoNat(dialable)
	return nil
}

// addCircuits lets a host dial and accept relayed connections.
func (c Config) addCircuits(h *closingHost, up transport.Upgrader) error {
	relayClient, err := client.New(h, up)
	if err != nil {
		return err
	}
	if err := h.swarm.AddTransport(c.Circuits(h, relayClient)); err != nil {
		return err
	}
	if err := h.swarm.Listen(ma.StringCast("/p2p-circuit")); err != nil {
		return err
	}
	relayClient.Start()
	return nil
}
