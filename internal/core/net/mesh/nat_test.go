package mesh

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/nat"
	"github.com/meshnode/meshnode/internal/core/net/mesh/relay"
	"github.com/meshnode/meshnode/protocol"
)

// outsideConfig enables NAT traversal on loopback.
func outsideConfig(cfg Config) Config {
	cfg.onLoopback = true
	return cfg
}

func TestNoTraversalOnLoopback(t *testing.T) {
	t.Parallel()
	a := start(t, testConfig(t))
	for _, p := range a.Host().Mux().Protocols() {
		if strings.Contains(string(p), "relay") || strings.Contains(string(p), "dcutr") ||
			strings.Contains(string(p), "autonat") || p == protocol.ReachProtocol {
			t.Errorf("a node on loopback speaks %s", p)
		}
	}
	if r := a.Reachability(); r.Outside || r.NAT || r.Relay || r.Serving || r.State != nat.ReachUnknown {
		t.Errorf("reachability on loopback: %+v", r)
	}
}

func TestTraversalDisabled(t *testing.T) {
	t.Parallel()
	cfg := outsideConfig(testConfig(t))
	cfg.NoNAT, cfg.NoRelay = true, true
	a := start(t, cfg)
	for _, p := range a.Host().Mux().Protocols() {
		if strings.Contains(string(p), "relay") || strings.Contains(string(p), "dcutr") || p == protocol.ReachProtocol {
			t.Errorf("a node with all of it switched off speaks %s", p)
		}
	}
	if r := a.Reachability(); !r.Outside || r.NAT || r.Relay {
		t.Errorf("reachability: %+v", r)
	}
}

// TestMembersDialBack checks that two nodes find each other reachable and use no relay.
func TestMembersDialBack(t *testing.T) {
	t.Parallel()
	a := start(t, outsideConfig(testConfig(t)))
	b := start(t, outsideConfig(joining(t, a)))
	for _, r := range []*testNode{a, b} {
		meshtest.Await(t, "reached", func() bool {
			got := r.Reachability()
			return got.State == nat.ReachPublic && !got.Serving && len(got.Open) > 0 && len(got.Relays) == 0
		})
	}

}

// behindFirewall makes a simulated node close all inbound TCP connections while open is false.
func behindFirewall(cfg Config, open *atomic.Bool) Config {
	inner := cfg.Transport
	cfg.Transport = func(u transport.Upgrader, r network.ResourceManager) (transport.Transport, error) {
		return inner(firewall{u, open}, r)
	}
	return cfg
}

type firewall struct {
	transport.Upgrader
	open *atomic.Bool
}

func (f firewall) GateMaListener(l manet.Listener) transport.GatedMaListener {
	return f.Upgrader.GateMaListener(firewallListener{l, f.open})
}

type firewallListener struct {
	manet.Listener
	open *atomic.Bool
}

func (l firewallListener) Accept() (manet.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || l.open.Load() {
			return c, err
		}
		_ = c.Close()
	}
}

// TestWorkSurvivesUpgradeToDirectConnection checks that a pipe over a relay keeps working after a
// direct route appears, and that the mesh's own streams do not keep the relayed connection open.
func TestWorkSurvivesUpgradeToDirectConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var open atomic.Bool
		middle := start(t, outsideConfig(testConfig(t)))
		a := start(t, behindFirewall(outsideConfig(joining(t, middle)), &open))
		b := start(t, behindFirewall(outsideConfig(joining(t, middle)), &open))
		meshtest.Await(t, "a relayed connection", func() bool { return slices.Contains(a.Reachability().Relayed, b.ID()) })
		b.Host().SetStreamHandler(protocol.PipeProtocol2, func(s network.Stream) {
			_, _ = io.Copy(s, s)
			_ = s.Close()
		})
		pipe, err := a.Host().NewStream(t.Context(), b.ID(), protocol.PipeProtocol2)
		if err != nil {
			t.Fatal(err)
		}
		echo := func() {
			t.Helper()
			if _, err := pipe.Write([]byte{1}); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(pipe, make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
		}
		echo()
		time.Sleep(5 * time.Second) // let gossipsub, the DHT and the failure detector open their streams
		open.Store(true)
		meshtest.Await(t, "a direct connection", func() bool { return a.Reachability().Direct == 2 })
		time.Sleep(30 * time.Second)
		echo()
		_ = pipe.Close()
		meshtest.Await(t, "the relayed connection to close", pipe.Conn().IsClosed)
		awaitAlive(t, 3, middle, a, b)
	})
}

// TestPrivateNodeIsReachedThroughRelay checks that an unreachable node reserves relays, and that
// others learn and use its new addresses.
func TestPrivateNodeIsReachedThroughRelay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, outsideConfig(testConfig(t)))
		bcfg, ccfg := outsideConfig(joining(t, a)), outsideConfig(joining(t, a))
		var open atomic.Bool
		ccfg = behindFirewall(ccfg, &open)
		b, c := start(t, bcfg), start(t, ccfg)
		awaitAlive(t, 3, a, b, c)

		through := func(r *testNode, via peer.ID) (found ma.Multiaddr) {
			for _, addr := range r.view.AddrsOf(c.ID()) {
				if strings.Contains(addr.String(), via.String()+"/p2p-circuit") {
					found = addr
				}
			}
			return found
		}
		meshtest.Await(t, "both reservations to be advertised", func() bool {
			return len(c.Reachability().Relays) == 2 && through(b, a.ID()) != nil && through(a, b.ID()) != nil
		})
		// Dial the relayed address only.
		ctx, cancel := context.WithTimeout(context.Background(), meshtest.Timeout)
		defer cancel()
		if err := nat.ProbeAddr(ctx, b.Host(), through(b, a.ID()), c.ID()); err != nil {
			t.Errorf("through the relay: %v", err)
		}
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
		meshtest.Await(t, "the reservation at a departed relay to end", func() bool {
			r := c.Reachability()
			return len(r.Relays) == 1 && r.Relays[0] == b.ID()
		})
	})
}

// openHost returns a host that admits everyone and presents the chain of id, even if that is not
// its own.
func openHost(t *testing.T, id *auth.Identity) host.Host {
	t.Helper()
	anybody := &auth.Gate{
		Self:      auth.Hello{Mesh: id.Mesh, Chain: id.Chain.Encode(), Region: protocol.DefaultRegion, Version: auth.ProtocolVersion},
		Admit:     func(peer.ID, *auth.Hello) error { return nil },
		Connected: func(peer.ID, bool) bool { return false }, Refused: func(peer.ID, error) {},
	}
	h, err := newHost(outsideConfig(testConfig(t)).withDefaults(), id, &traffic{}, &exitLog{}, anybody, &nat.SparePorts{}, func() []ma.Multiaddr { return nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	if err := h.Network().Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0")); err != nil {
		t.Fatal(err)
	}
	return h
}

// TestStrangersAreRefusedThroughRelays checks that an open relay does not get a stranger admitted
// elsewhere.
func TestStrangersAreRefusedThroughRelays(t *testing.T) {
	t.Parallel()
	a := start(t, outsideConfig(testConfig(t)))
	b := start(t, outsideConfig(joining(t, a)))
	awaitAlive(t, 2, a, b)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	openRelay := openHost(t, b.id) // a member that now admits everyone
	key, id := meshtest.NewKey(t)
	stranger := openHost(t, &auth.Identity{Key: key, ID: id, Mesh: a.id.Mesh, Chain: a.id.Chain})

	ctx, cancel := context.WithTimeout(context.Background(), meshtest.Timeout)
	defer cancel()
	server := relay.NewServer(relay.ServerConfig{Host: openRelay, IsMember: func(peer.ID) bool { return true }})
	t.Cleanup(server.Close)
	info := peer.AddrInfo{ID: openRelay.ID(), Addrs: openRelay.Addrs()}
	for _, h := range []host.Host{a.Host(), stranger} {
		if err := h.Connect(ctx, info); err != nil {
			t.Fatal("the open relay refuses: ", err)
		}
	}
	if _, err := client.Reserve(ctx, a.Host(), info); err != nil {
		t.Fatal(err)
	}
	addrs := slices.DeleteFunc(openRelay.Network().ListenAddresses(), link.IsRelayed)
	err := nat.ProbeAddr(ctx, stranger, addrs[0].Encapsulate(ma.StringCast("/p2p/"+openRelay.ID().String()+"/p2p-circuit")), a.ID())
	var refused *auth.RefusedError
	if !errors.As(err, &refused) || refused.By != a.ID() || !errors.Is(err, protocol.ErrNotMember) {
		t.Errorf("a stranger, through a relay: %v", err)
	}
	if a.Host().Network().Connectedness(id) == network.Connected {
		t.Error("a stranger is connected")
	}
}

// TestPortInUseWithNAT checks that sharing the port for dials does not let a second node listen on
// it.
func TestPortInUseWithNAT(t *testing.T) {
	t.Parallel()
	a := start(t, outsideConfig(testConfig(t)))
	cfg := outsideConfig(testConfig(t))
	addr, _, _ := strings.Cut(a.Addrs()[0], "/p2p/")
	cfg.Listen = []string{addr}
	err := awaitExit(t, launch(t, cfg))
	if err == nil || !strings.Contains(err.Error(), "address already in use") || !strings.Contains(err.Error(), "--listen") {
		t.Errorf("a port in use: %v", err)
	}
}
