package mesh

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
)

// shielded is a host whose further dials all fail.
type shielded struct{ host.Host }

func (shielded) Connect(context.Context, peer.AddrInfo) error { return errors.New("no route") }

// TestWhoWasDialedPunches holds that the direction of the connection says who asks for a hole,
// whichever of the two has the lower ID.
func TestWhoWasDialedPunches(t *testing.T) {
	t.Parallel()
	for _, lowerDials := range []bool{true, false} {
		var hosts [2]host.Host // the first dials
		for i := range hosts {
			h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableMetrics(), libp2p.DisableRelay())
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
		await(t, "both know of the connection", func() bool { return len(hosts[1].Network().Conns()) > 0 })
		var punched [2]bool
		for i, h := range hosts {
			s := newStraight(shielded{h}, nil, slog.New(slog.DiscardHandler))
			s.punch = func(peer.ID) error { punched[i] = true; return nil }
			s.busy <- struct{}{}
			s.dial(t.Context(), *host.InfoFromHost(hosts[1-i]))
		}
		if punched != [2]bool{false, true} {
			t.Errorf("the lower ID dials: %v; who dialed and who was dialed ask for a hole: %v", lowerDials, punched)
		}
	}
}
