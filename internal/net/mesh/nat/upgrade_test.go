package nat

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/net/tcphost"
)

// undialableHost is a host whose dials all fail.
type undialableHost struct{ host.Host }

func (undialableHost) Connect(context.Context, peer.AddrInfo) error { return errors.New("no route") }

// TestAcceptingSidePunches checks that the connection's direction, not the order of the IDs,
// decides which side starts hole punching.
func TestAcceptingSidePunches(t *testing.T) {
	t.Parallel()
	for _, lowerDials := range []bool{true, false} {
		var hosts [2]host.Host // the first host dials
		for i := range hosts {
			h, err := tcphost.Loopback()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = h.Close() })
			hosts[i] = h
		}
		if lowerDials != (hosts[0].ID() < hosts[1].ID()) {
			hosts[0], hosts[1] = hosts[1], hosts[0]
		}
		if err := hosts[0].Connect(t.Context(), *host.InfoFromHost(hosts[1])); err != nil {
			t.Fatal(err)
		}
		meshtest.Await(t, "both know of the connection", func() bool { return len(hosts[1].Network().Conns()) > 0 })
		var punched [2]bool
		for i, h := range hosts {
			s := newConnUpgrader(undialableHost{h}, nil, slog.New(slog.DiscardHandler))
			s.punch = func(peer.ID) error { punched[i] = true; return nil }
			s.busy <- struct{}{}
			s.dial(t.Context(), *host.InfoFromHost(hosts[1-i]))
		}
		if punched != [2]bool{false, true} {
			t.Errorf("lower ID dials: %v; dialer and acceptor punched: %v", lowerDials, punched)
		}
	}
}

func TestStuckPunchFreesTheDialSlot(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		a, b, _ := sim.RelayedPair()
		s := newConnUpgrader(undialableHost{b}, nil, slog.New(slog.DiscardHandler))
		s.punch = func(peer.ID) error { <-t.Context().Done(); return nil }
		s.busy <- struct{}{}
		began := time.Now()
		s.dial(t.Context(), peer.AddrInfo{ID: a.ID()})
		if took := time.Since(began); took != punchTimeout || len(s.busy) != 0 {
			t.Errorf("the dial took %s and left %d slots taken", took, len(s.busy))
		}
	})
}

func TestPunchWithoutExternalAddressFailsAtOnce(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		a, b, _ := sim.RelayedPair()
		n := &Service{}
		service, err := newPuncher(b, n, &SparePorts{})
		if err != nil {
			t.Fatal(err)
		}
		defer service.Close()
		if err := punchHole(b, service, a.ID()); !errors.Is(err, errNoExternalAddr) {
			t.Errorf("got %v, want %v", err, errNoExternalAddr)
		}
		n.mu.Lock()
		n.external = b.Addrs()
		n.mu.Unlock()
		meshtest.Await(t, "hole punching to start", func() bool { return !errors.Is(punchHole(b, service, a.ID()), errNoExternalAddr) })
	})
}
