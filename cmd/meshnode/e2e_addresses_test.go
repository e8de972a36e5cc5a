//go:build e2e

package main_test

import (
	"strings"
	"testing"
)

// TestLaptopAddsServer checks that a new node that cannot reach its inviter says so, and prints a
// command that connects from there.
func TestLaptopAddsServer(t *testing.T) {
	l := newLAN(t)
	l.host("server", "45.10.1.1/16")
	l.behind("laptop", "router", "45.10.2.1/16", "192.168.1.2/24", "")
	m := newMachine(t)
	laptop := m.startIn(l.space("laptop"), "laptop")
	server := m.launch(l.space("server"), "server", "--join", laptop.invite())
	server.tells("meshnode peer add /ip4/45.10.1.1/tcp/")
	_, said, status := server.run("status")
	if mentions(t, said, "is waiting to join", "192.168.1.2:"); status != 1 {
		t.Errorf("status exited with %d", status)
	}
	_, command, _ := strings.Cut(said, "\n  meshnode ")
	command, _, _ = strings.Cut(command, "\n")
	mentions(t, laptop.must(strings.Fields(command)...), "reached 1 member")
	m.meets(laptop, server.answers())
}

// TestTokenAfterMoveToIPv6 checks that a token has the addresses of the moment, on a network without
// IPv4.
func TestTokenAfterMoveToIPv6(t *testing.T) {
	l := newLAN(t)
	l.host("a", "10.5.0.1/24")
	l.host("b", "10.5.0.2/24")
	m := newMachine(t)
	a := m.startIn(l.space("a"), "a")
	a.invite()
	for name, addr := range map[string]string{"a": "2001:db8::a/64", "b": "2001:db8::b/64"} {
		l.in(name, "ip", "-4", "address", "flush", "dev", "eth0")
		l.in(name, "ip", "address", "add", addr, "dev", "eth0", "nodad")
	}
	if said := a.must("status"); strings.Contains(said, "10.5.0.1") {
		t.Errorf("status shows the old address:\n%s", said)
	}
	m.meets(a, m.startIn(l.space("b"), "b", "--join", a.invite()))
}
