package mesh

import (
	"fmt"
	"strings"
	"testing"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/net/mesh/meshtest"
)

func TestWhichRefusalsAreEvidence(t *testing.T) {
	parse := func(text string) (out []ma.Multiaddr) {
		for _, hostPort := range strings.Fields(text) {
			out = append(out, ma.StringCast("/ip4/"+strings.Replace(hostPort, ":", "/tcp/", 1)))
		}
		return out
	}
	for name, c := range map[string]struct{ own, remote, want string }{
		"a server":              {"203.0.113.7:4001 10.0.0.2:4001 127.0.0.1:4001", "203.0.113.7:51000", "203.0.113.7:4001"},
		"behind a router":       {"192.168.1.20:4001 127.0.0.1:4001", "203.0.113.7:4001", ""},
		"through a tunnel":      {"10.0.0.2:4001 127.0.0.1:4001", "127.0.0.1:51000", ""},
		"on this machine":       {"10.0.0.2:4001 127.0.0.1:4001", "127.0.0.1:4001", "127.0.0.1:4001"},
		"listening on loopback": {"127.0.0.1:4001", "127.0.0.1:51000", "127.0.0.1:4001"},
		"through a relay":       {"203.0.113.7:4002", "203.0.113.7:4001/p2p-circuit", ""},
	} {
		if got := witnesses(parse(c.own), parse(c.remote)[0]); fmt.Sprint(got) != fmt.Sprint(parse(c.want)) {
			t.Errorf("%s: %v, want %q", name, got, c.want)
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
