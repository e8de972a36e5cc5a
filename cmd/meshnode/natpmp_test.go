//go:build e2e

package main_test

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// gatewayEnv makes this test binary act as a router's NAT-PMP service (RFC 6886). Its value is the
// router's external address.
const gatewayEnv = "MESHNODE_TEST_GATEWAY"

// TestGateway is that service rather than a test. Other tests run it in a router's namespace.
func TestGateway(t *testing.T) {
	text := os.Getenv(gatewayEnv)
	if text == "" {
		needs.Helper(t)
	}
	outer, err := netip.ParseAddr(text)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.ListenPacket("udp4", "192.168.1.1:5351")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	mapped := map[uint16]bool{}
	for b := make([]byte, 64); ; { // until it is killed
		n, from, err := conn.ReadFrom(b)
		if err != nil {
			t.Fatal(err)
		}
		answer, port := answerGateway(b[:n], outer)
		if port != 0 && !mapped[port] {
			mapped[port] = true
			forward(t, from.(*net.UDPAddr).IP, port)
		}
		if answer != nil {
			if _, err := conn.WriteTo(answer, from); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// answerGateway answers a request. It also returns the TCP port to forward to the same internal
// port, or 0.
func answerGateway(b []byte, outer netip.Addr) (answer []byte, port uint16) {
	const outerAddress, mapTCP, answered = 0, 2, 128
	if len(b) < 2 || b[0] != 0 {
		return nil, 0
	}
	answer = append([]byte{0, b[1] + answered, 0, 0}, 0, 0, 0, 1) // success, a second after its start
	switch {
	case b[1] == outerAddress:
		return append(answer, outer.AsSlice()...), 0
	case b[1] == mapTCP && len(b) >= 12:
		inner := b[4:6]
		if binary.BigEndian.Uint32(b[8:12]) > 0 { // 0 removes a mapping
			port = binary.BigEndian.Uint16(inner)
		}
		answer = append(append(answer, inner...), inner...)
		return append(answer, b[8:12]...), port
	}
	return nil, 0
}

func forward(t *testing.T, to net.IP, port uint16) {
	rules := fmt.Sprintf(`table ip mapped {
	chain in { type nat hook prerouting priority -100; iifname "eth0" tcp dport %d dnat to %s; }
}`, port, to)
	if out, err := exec.Command("nft", rules).CombinedOutput(); err != nil {
		t.Fatalf("nft: %v: %s", err, out)
	}
}

// maps starts the NAT-PMP service on a router.
func (l *lan) maps(router, outer string) {
	l.t.Helper()
	self, err := os.Executable()
	if err != nil {
		l.t.Fatal(err)
	}
	gateway := exec.Command("ip", "netns", "exec", l.space(router), self, "-test.run=^TestGateway$")
	gateway.Env = append(os.Environ(), gatewayEnv+"="+outer)
	gateway.Stdout, gateway.Stderr = os.Stderr, os.Stderr
	if err := gateway.Start(); err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() {
		_ = gateway.Process.Kill()
		_ = gateway.Wait() // killed
	})
}

// TestRouterMapsFounder checks that a lone node's token contains its mapped address, although no
// member has verified it.
func TestRouterMapsFounder(t *testing.T) {
	l := newLAN(t)
	l.host("outside", "45.10.1.1/16")
	l.behind("home", "router", "45.10.2.1/16", "192.168.1.2/24", "random")
	l.maps("router", "45.10.2.1")
	m := newMachine(t)
	a := m.startIn(l.space("home"), "home")
	eventually(t, "the port is mapped", func() bool { return len(a.reach().Mapped) == 1 })
	m.meets(a, m.startIn(l.space("outside"), "outside", "--join", a.invite()))
}

// TestRouterMapsPort checks that a node behind a NAT-PMP router becomes directly reachable,
// although its first connection needed a relay.
func TestRouterMapsPort(t *testing.T) {
	l := newLAN(t)
	l.host("middle", "45.10.1.1/16")
	l.behind("a", "ra", "45.10.2.1/16", "192.168.1.2/24", "random")
	l.behind("c", "rc", "45.10.3.1/16", "192.168.1.3/24", "random")
	l.maps("ra", "45.10.2.1")
	m := newMachine(t)
	b := m.startIn(l.space("middle"), "middle")
	a := m.startIn(l.space("a"), "a", "--join", b.invite())
	c := m.startIn(l.space("c"), "c", "--join", b.invite())
	m.meets(a, b, c)
	c.must("doctor") // contacts a before its port has been verified
	eventually(t, "the port is mapped, and a member got through", func() bool {
		r := a.reach()
		return r.State == "public" && len(r.Mapped) == 1 && len(r.Open) == 1 && r.Open[0] == r.Mapped[0]
	})
	eventually(t, "the node behind the other router dials it there", func() bool { return c.reach().Direct == 2 })
}
