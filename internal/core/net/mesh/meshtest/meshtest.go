// Package meshtest provides keys, polling and simulated libp2p hosts for tests of the network
// packages. Its functions must be called from the test's goroutine.
package meshtest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/simnet"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
)

// Timeout bounds every wait. It is generous because the machine may be loaded.
const Timeout = 30 * time.Second

// NewKey returns a new private key and its peer ID.
func NewKey(t testing.TB) (crypto.PrivKey, peer.ID) {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return key, id
}

// NewID returns a new peer ID.
func NewID(t testing.TB) peer.ID {
	t.Helper()
	_, id := NewKey(t)
	return id
}

// Await polls until ok returns true, and fails the test after Timeout.
func Await(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(Timeout); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out waiting for " + what)
		}
	}
}

// Net is an in-memory network that runs in virtual time.
type Net struct {
	*simnet.Net
	t     *testing.T
	hosts int
}

// Simulate runs f in a synctest bubble, with a network whose links have a latency of 1 ms.
func Simulate(t *testing.T, f func(t *testing.T, sim *Net)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// This runs last. Some goroutines of libp2p and memberlist exit only at their next timer.
		t.Cleanup(func() { time.Sleep(2 * time.Minute) })
		f(t, &Net{Net: simnet.New(simnet.Config{Base: simnet.Link{Latency: time.Millisecond}}), t: t})
	})
}

// NextMachine returns an unused machine. Machines are numbered from 0 in the order of the calls.
func (n *Net) NextMachine() *simnet.Host {
	n.hosts++
	return n.Host(n.hosts - 1)
}

// NewHost returns a listening host on the next machine. The host accepts every peer.
func (n *Net) NewHost() host.Host {
	n.t.Helper()
	key, _ := NewKey(n.t)
	machine := n.NextMachine()
	plain := func(_ host.Host, c *client.Client) transport.Transport { return c }
	h, err := tcphost.New(tcphost.Config{Key: key, Transport: machine.Transport, Circuits: plain})
	n.check(err)
	n.t.Cleanup(func() { _ = h.Close() })
	n.check(h.Network().Listen(ma.StringCast(machine.Listen())))
	return h
}

// ConnectDirectly dials b from a, even if the two are already connected through a relay.
func (n *Net) ConnectDirectly(a, b host.Host) {
	n.t.Helper()
	ctx := network.WithForceDirectDial(n.t.Context(), "test")
	n.check(a.Connect(ctx, peer.AddrInfo{ID: b.ID(), Addrs: b.Network().ListenAddresses()}))
}

// RelayedPair returns two hosts that are connected only through a third, and a's end of that
// connection. They take the next three machines, in the order a, b, relay.
func (n *Net) RelayedPair() (a, b host.Host, relayed network.Conn) {
	n.t.Helper()
	a, b, middle := n.NewHost(), n.NewHost(), n.NewHost()
	service, err := relay.New(middle, relay.WithInfiniteLimits())
	n.check(err)
	n.t.Cleanup(func() { _ = service.Close() })
	n.ConnectDirectly(a, middle)
	n.ConnectDirectly(b, middle)
	_, err = client.Reserve(n.t.Context(), b, peer.AddrInfo{ID: middle.ID()})
	n.check(err)
	circuit := ma.StringCast("/p2p/" + middle.ID().String() + "/p2p-circuit")
	n.check(a.Connect(n.t.Context(), peer.AddrInfo{ID: b.ID(), Addrs: []ma.Multiaddr{circuit}}))
	return a, b, a.Network().ConnsToPeer(b.ID())[0]
}

func (n *Net) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}
