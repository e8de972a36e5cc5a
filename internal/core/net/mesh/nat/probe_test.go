package nat

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/relay"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

func TestReachabilityConclusions(t *testing.T) {
	public, private := ma.StringCast("/ip4/45.0.0.1/tcp/1"), ma.StringCast("/ip4/192.168.1.2/tcp/1")
	addrs := []ma.Multiaddr{public, private}
	mock := mocknet.New()
	defer mock.Close()
	h, err := mock.GenPeer()
	if err != nil {
		t.Fatal(err)
	}
	says := func(foreign bool, open ...bool) dialBackResult {
		return dialBackResult{open: open, seen: ma.StringCast("/ip4/45.0.0.1/tcp/9"), local: private, foreign: foreign}
	}
	for _, c := range []struct {
		name string
		was  string
		got  []dialBackResult
		want string
		open int
	}{
		{"reachable locally, no other networks", ReachUnknown, []dialBackResult{says(false, false, true)}, ReachPublic, 1},
		{"not reachable remotely", ReachUnknown, []dialBackResult{says(true, false, false)}, ReachPrivate, 0},
		{"reachable locally but not remotely", ReachUnknown, []dialBackResult{says(false, false, true), says(true, false, false)}, ReachPrivate, 0},
		{"a port is forwarded", ReachPrivate, []dialBackResult{says(true, true, false)}, ReachPublic, 1},
		{"one of three probers fails", ReachUnknown, []dialBackResult{says(true, true, false), says(true, true, false), says(true, false, false)},
			ReachPublic, 1},
		{"most networks are behind the same NAT", ReachUnknown,
			[]dialBackResult{says(true, false, true), says(true, false, true), says(true, false, false)}, ReachPrivate, 1},
		{"one failure is no proof", ReachPublic, []dialBackResult{says(true, false, false)}, ReachPublic, 0},
	} {

		n := &Service{host: h, state: c.was, log: slog.New(slog.DiscardHandler)}
		n.conclude(c.got, addrs)
		if n.state != c.want || len(n.open) != c.open {
			t.Errorf("%s: %s, reached at %v", c.name, n.state, n.open)
		}
	}
}

func TestDialBackIsBounded(t *testing.T) {
	d := &dialBack{asked: map[peer.ID]time.Time{}}
	now := time.Now()
	for i := range maxDialBacks {
		if !d.admit(peer.ID(rune('a'+i)), now) {
			t.Fatalf("question %d is refused", i)
		}
	}
	if d.admit("x", now) {
		t.Error("one too many at once")
	}
	d.release()
	if d.admit("a", now) {
		t.Error("a repeated request was not rate limited")
	}
	if !d.admit("a", now.Add(2*dialBackGap)) {
		t.Error("a request after the gap was refused")
	}
	for _, text := range []string{
		"/ip4/127.0.0.1/tcp/1", "/ip4/0.0.0.0/tcp/1", "/ip4/224.0.0.1/tcp/1", "/ip4/10.0.0.1/udp/1",
		"/dns4/example.org/tcp/1", "/ip6/::1/tcp/1", "/ip4/10.0.0.1/tcp/1/p2p-circuit", "/ip6/fe80::1/tcp/1",
	} {
		if link.PlainTCP(ma.StringCast(text)) {
			t.Errorf("%s may be dialed for others", text)
		}
	}
	if !link.PlainTCP(ma.StringCast("/ip4/10.0.0.1/tcp/1")) {
		t.Error("an address of a private network may not be dialed")
	}
}

func TestRelayAddressesFit(t *testing.T) {
	_, p := meshtest.NewKey(t)
	through := ma.StringCast("/ip4/45.0.0.1/tcp/65535/p2p/" + p.String() + "/p2p-circuit")
	var own, relayed []ma.Multiaddr
	for i := range link.MaxAddrs {
		own = append(own, ma.StringCast("/ip6/2001:db8:ffff:ffff:ffff:ffff:ffff:ffff/tcp/"+string(rune('1'+i))))
	}
	for i := range maxRelays {
		relayed = append(relayed, ma.StringCast("/ip4/45.0.0."+string(rune('1'+i))+"/tcp/65535/p2p/"+p.String()+"/p2p-circuit"))
	}
	m := view.Meta{Name: strings.Repeat("n", view.MaxName), Version: strings.Repeat("v", view.MaxVersion), Boot: 1 << 63, Slots: view.MaxSlots}
	m.Addrs = link.EncodeAddrs(link.JoinAddrs(nil, own, relayed))
	got, err := view.DecodeMeta(m.Encode(512))
	if err != nil {
		t.Fatal(err)
	}
	if addrs := got.Multiaddrs(); len(addrs) != link.MaxAddrs || !slices.ContainsFunc(addrs, through.Equal) {
		t.Errorf("of %d addresses and %d relays arrive: %v", len(own), len(relayed), addrs)
	}
}

// TestDialBackChecksTheKey checks that only an address at which the requester answers is open.
func TestDialBackChecksTheKey(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		a, b, other := sim.NewHost(), sim.NewHost(), sim.NewHost()
		defer newDialBack(b, func(peer.ID) bool { return true }, link.PlainTCP).close()
		sim.ConnectDirectly(a, b)
		own := func(h host.Host) ma.Multiaddr {
			return slices.DeleteFunc(h.Network().ListenAddresses(), link.IsRelayed)[0]
		}
		addrs := []ma.Multiaddr{ma.StringCast("/ip4/10.1.0.0/tcp/1"), own(other), own(a)}
		open, _, _, err := requestDialBack(t.Context(), a, b.ID(), addrs)
		if want := []bool{false, false, true}; err != nil || !slices.Equal(open, want) {
			t.Errorf("open is %v, want %v; error %v", open, want, err)
		}
	})
}

func FuzzDialBackMessages(f *testing.F) {
	f.Add(append([]byte{0, 2}, protocol.Encode(dialBackRequest{})...))
	f.Fuzz(func(t *testing.T, b []byte) {
		var request dialBackRequest
		if err := link.ReadMessage(bytes.NewReader(b), &request); err == nil && len(link.EncodeAddrs(link.DecodeAddrs(request.Addrs))) > link.MaxAddrs {
			t.Fatal("too many addresses")
		}
		var response dialBackResponse
		if err := link.ReadMessage(bytes.NewReader(b), &response); err == nil && len(response.Open) > link.MaxMessageBytes {
			t.Fatal("too many results")
		}
	})
}

// TestRelaysServeMembersOnly checks a relay with libp2p's own client. A circuit needs no
// reservation, but both ends must be members.
func TestRelaysServeMembersOnly(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		middle, a, b, stranger := sim.NewHost(), sim.NewHost(), sim.NewHost(), sim.NewHost()
		server := relay.NewServer(relay.ServerConfig{
			Host: middle, IsMember: func(p peer.ID) bool { return p != stranger.ID() },
		})
		defer server.Close()
		for _, h := range []host.Host{a, b, stranger} {
			sim.ConnectDirectly(h, middle)
		}
		connects := func(from, to host.Host) bool {
			return from.Connect(t.Context(), peer.AddrInfo{ID: to.ID(), Addrs: []ma.Multiaddr{link.Through(middle.ID())}}) == nil
		}
		reserves := func(h host.Host) bool {
			_, err := client.Reserve(t.Context(), h, peer.AddrInfo{ID: middle.ID()})
			return err == nil
		}
		if connects(stranger, a) || connects(a, stranger) || reserves(stranger) {
			t.Error("a stranger is served")
		}
		if !connects(a, b) || !reserves(a) || !server.InUse() {
			t.Error("members are not served")
		}
	})
}
