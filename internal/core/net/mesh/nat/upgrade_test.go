package nat

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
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
			s := &connUpgrader{host: undialableHost{h}, log: slog.New(slog.DiscardHandler)}
			s.punch = func(context.Context, peer.ID) error { punched[i] = true; return nil }
			s.dial(t.Context(), *host.InfoFromHost(hosts[1-i]))
		}
		if punched != [2]bool{false, true} {
			t.Errorf("lower ID dials: %v; dialer and acceptor punched: %v", lowerDials, punched)
		}
	}
}

func directAddrs(h host.Host) func() []ma.Multiaddr {
	return func() []ma.Multiaddr { return slices.DeleteFunc(h.Network().ListenAddresses(), link.IsRelayed) }
}

func TestPunchEnds(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		a, b, _ := sim.RelayedPair()
		a.SetStreamHandler(punchProtocol, func(network.Stream) {})
		p := newPuncher(b, &SparePorts{}, func() []ma.Multiaddr { return nil })
		defer p.close()
		if err := p.punch(t.Context(), a.ID()); !errors.Is(err, errNoExternalAddr) {
			t.Errorf("got %v, want %v", err, errNoExternalAddr)
		}
		p.external = directAddrs(b)
		began := time.Now()
		if err := p.punch(t.Context(), a.ID()); err == nil || time.Since(began) != punchTimeout {
			t.Errorf("with a silent peer: %v after %s", err, time.Since(began))
		}
	})
}

// TestPunchSpeaksDCUtR checks each side of the exchange against libp2p's service, which release 38942461
// runs. The initiator must get as far as dialing the address that the other side offers.
func TestPunchSpeaksDCUtR(t *testing.T) {
	for _, initiates := range []bool{true, false} {
		meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
			dialer, acceptor, _ := sim.RelayedPair()
			ours, theirs := dialer, acceptor
			if initiates {
				ours, theirs = acceptor, dialer
			}
			spy := &dialSpy{Host: ours, dialed: make(chan peer.AddrInfo, 8)}
			p := newPuncher(spy, &SparePorts{}, directAddrs(ours))
			defer p.close()
			ids := theirs.(interface{ IDService() identify.IDService }).IDService()
			service, err := holepunch.NewService(undialableHost{theirs}, ids, directAddrs(theirs))
			if err != nil {
				t.Fatal(err)
			}
			defer service.Close()
			time.Sleep(time.Second) // the service starts in the background
			if initiates {
				_ = p.punch(t.Context(), theirs.ID())
			} else {
				_ = service.DirectConnect(ours.ID())
			}
			select {
			case to := <-spy.dialed:
				if !slices.EqualFunc(to.Addrs, directAddrs(theirs)(), ma.Multiaddr.Equal) {
					t.Errorf("initiates %v: dialed %v", initiates, to)
				}
			case <-time.After(time.Minute):
				t.Errorf("initiates %v: nothing was dialed", initiates)
			}
		})
	}
}

// dialSpy is a host that records its dials, and fails them.
type dialSpy struct {
	host.Host
	dialed chan peer.AddrInfo
}

func (h *dialSpy) Connect(_ context.Context, to peer.AddrInfo) error {
	h.dialed <- to
	return errors.New("no route")
}
