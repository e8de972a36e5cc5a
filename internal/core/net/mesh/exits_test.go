package mesh

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

func TestWhichRefusalsAreEvidence(t *testing.T) {
	parse := func(text string) (out []ma.Multiaddr) {
		for hostPort := range strings.FieldsSeq(text) {
			out = append(out, ma.StringCast("/ip4/"+strings.Replace(hostPort, ":", "/tcp/", 1)))
		}
		return out
	}
	for name, c := range map[string]struct{ own, remote, want string }{
		"a server":              {"203.0.113.7:4001 10.0.0.2:4001 127.0.0.1:4001", "203.0.113.7:51000", "203.0.113.7:4001"},
		"behind a router":       {"192.168.1.20:4001 127.0.0.1:4001", "203.0.113.7:4001", ""},
		"through a tunnel":      {"10.0.0.2:4001 127.0.0.1:4001", "127.0.0.1:4001", ""},
		"on this machine":       {"10.0.0.1:4001 127.0.0.1:4001", "127.0.0.1:51000", "127.0.0.1:4001"},
		"listening on loopback": {"127.0.0.1:4001", "127.0.0.1:51000", "127.0.0.1:4001"},
		"through a relay":       {"203.0.113.7:4002", "203.0.113.7:4001/p2p-circuit", ""},
	} {
		if got := witnesses(parse(c.own), parse(c.remote)[0], parse("10.0.0.1:1")); fmt.Sprint(got) != fmt.Sprint(parse(c.want)) {
			t.Errorf("%s: %v, want %q", name, got, c.want)
		}
	}
}

func TestRefusalOnAnotherNetworkIsNoEvidence(t *testing.T) {
	theirs, home, cafe := ma.StringCast("/ip4/192.168.1.5/tcp/4001"), ma.StringCast("/ip4/192.168.1.20"), ma.StringCast("/ip4/192.168.1.77")
	for _, now := range []ma.Multiaddr{home, cafe} {
		l := &exitLog{ownAddrs: func() []ma.Multiaddr { return []ma.Multiaddr{now} }, onExit: func(peer.ID, error) {}}
		l.disconnected("member", absence{witnesses: []ma.Multiaddr{theirs}, from: home})
		l.FailedDialing(theirs, syscall.ECONNREFUSED, nil)
		if got := l.exited("member"); got != now.Equal(home) {
			t.Errorf("a refusal seen from %s is evidence: %v", now, got)
		}
	}
}

func TestKilledMemberHasExited(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 2)
		victim := nodes[1].ID()
		meshtest.Await(t, "a connection", func() bool { return nodes[0].Connected(victim) })
		if nodes[0].Exited(victim) {
			t.Fatal("a running member has exited")
		}
		nodes[1].Kill()
		meshtest.Await(t, "evidence", func() bool { return nodes[0].Exited(victim) })
	})
}

// TestKillIsDetectedWithoutRelays cuts off a member that the survivor would ask for a relay to the victim.
func TestKillIsDetectedWithoutRelays(t *testing.T) {
	simulate(t, func(t *testing.T) {
		oneSite := &topology{site: make([]int, 3), region: []string{"r", "r", "r"}}
		nodes := startAll(t, oneSite, make([]int, 3))
		awaitAlive(t, 3, nodes...)
		time.Sleep(10 * time.Second)
		survivor, victim := nodes[0], nodes[1]

		simulated(t).Unplug(2)
		victim.Kill()
		time.Sleep(200 * time.Millisecond)
		if slices.Contains(survivor.Alive(), victim.ID()) {
			t.Error("the victim is still alive")
		}
	})
}
