//go:build e2e

package main_test

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestHolesArePunched checks that two nodes connect directly if their NATs preserve ports.
func TestHolesArePunched(t *testing.T) {
	m, a, _, c := behindTwoNATs(t, "")
	eventually(t, "they are directly connected", func() bool {
		return a.reach().State == "private" && a.reach().Direct == 2 && c.reach().Direct == 2
	})
	workAcross(t, m, a, c)
}

// TestHolesArePunchedLater checks that two nodes still connect directly after the route between
// them was blocked for longer than the initial attempts.
func TestHolesArePunchedLater(t *testing.T) {
	needs.Time(t, "holes are punched in vain for a while")
	l := newLAN(t)
	l.host("middle", "45.10.1.1/16")
	l.behind("a", "ra", "45.10.2.1/16", "192.168.1.2/24", "")
	l.behind("c", "rc", "45.10.3.1/16", "192.168.1.3/24", "")
	l.in("ra", "ip", "route", "add", "blackhole", "45.10.3.1/32")
	m := newMachine(t)
	b := m.startIn(l.space("middle"), "middle")
	a := m.startIn(l.space("a"), "a", "--join", b.invite())
	c := m.startIn(l.space("c"), "c", "--join", b.invite())
	m.meets(a, b, c)
	eventually(t, "they are connected through the relay", func() bool { return len(a.reach().Relayed) == 1 })
	time.Sleep(30 * time.Second) // longer than libp2p's three attempts
	if r := a.reach(); r.Direct != 1 {
		t.Fatalf("they are connected already: %+v", r)
	}
	l.in("ra", "ip", "route", "del", "blackhole", "45.10.3.1/32")
	eventually(t, "they are directly connected", func() bool { return a.reach().Direct == 2 && c.reach().Direct == 2 })
}

// TestRouterForwardsPort checks that an outside node can join a founder that announces its router's
// manually forwarded port.
func TestRouterForwardsPort(t *testing.T) {
	l := newLAN(t)
	l.host("outside", "45.10.1.1/16")
	l.behind("home", "router", "45.10.2.1/16", "192.168.1.2/24", "")
	l.in("router", "nft", "add chain ip nat forwarded { type nat hook prerouting priority -100; }")
	l.in("router", "nft", `add rule ip nat forwarded iifname "eth0" tcp dport 4001 dnat to 192.168.1.2:4002`)
	m := newMachine(t)
	a := m.startIn(l.space("home"), "home", "--listen", "/ip4/0.0.0.0/tcp/4002", "--announce", "45.10.2.1:4001")
	b := m.startIn(l.space("outside"), "outside", "--join", a.invite())
	m.meets(a, b)
	eventually(t, "the founder knows that it can be reached", func() bool {
		return a.reach().State == "public" && slices.Contains(a.reach().Open, "/ip4/45.10.2.1/tcp/4001")
	})
}
