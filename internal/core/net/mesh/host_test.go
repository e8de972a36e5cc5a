package mesh

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// failingTransport counts dials and fails all of them without sending anything.
type failingTransport struct {
	transport.Transport
	dials atomic.Int64
}

func (n *failingTransport) Dial(context.Context, ma.Multiaddr, peer.ID) (transport.CapableConn, error) {
	n.dials.Add(1)
	return nil, errors.New("unreachable")
}
func (*failingTransport) CanDial(ma.Multiaddr) bool { return true }
func (*failingTransport) Protocols() []int          { return []int{ma.P_TCP} }
func (*failingTransport) Proxy() bool               { return false }

// TestAbsentMemberIsAlwaysDialed checks that every dial to a long-absent member with only a public
// IPv6 address is attempted. By default libp2p would let one in a hundred through.
func TestAbsentMemberIsAlwaysDialed(t *testing.T) {
	t.Parallel()
	there := &failingTransport{}
	cfg := testConfig(t)
	cfg.Transport = func(transport.Upgrader, network.ResourceManager) (transport.Transport, error) { return there, nil }
	m, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	absent := meshtest.NewID(t)
	m.Host().Peerstore().AddAddr(absent, ma.StringCast("/ip6/2000::1/tcp/4001"), peerstore.PermanentAddrTTL)
	net := m.Host().Network().(*swarm.Swarm)
	const dials = 300
	for range dials {
		net.Backoff().Clear(absent) // as the dialer does
		if _, err := net.DialPeer(t.Context(), absent); err == nil {
			t.Fatal("the dial succeeded")
		}
	}
	if got := there.dials.Load(); got != dials {
		t.Errorf("%d of %d dials were tried", got, dials)
	}
}
