//go:build e2e

package main_test

import (
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// backWithin bounds how long the mesh takes to readmit a node after sleep or a network outage.
const backWithin = 10 * time.Second

// sees reports whether the node sees exactly n live members, including itself.
func (p *process) sees(n int) bool {
	p.t.Helper()
	return p.alive() == n
}

func (p *process) alive() int {
	p.t.Helper()
	var peers []struct {
		State string `json:"state"`
	}
	p.json(&peers, "peer", "ls")
	n := 0
	for _, peer := range peers {
		if peer.State == "alive" {
			n++
		}
	}
	return n
}

// within checks that the nodes see n live members within limit.
func within(t *testing.T, limit time.Duration, n int, nodes ...*process) {
	t.Helper()
	began := time.Now()
	for _, p := range nodes {
		eventually(t, "node "+p.name+" sees all alive again", func() bool { return p.sees(n) })
	}
	took := time.Since(began)
	t.Logf("all see each other again after %.1f s", took.Seconds())
	if took > limit {
		t.Errorf("that took %.1f s, more than %v", took.Seconds(), limit)
	}
}

// TestNodeWakesUp checks that a node rejoins by itself after a suspension, like a laptop's sleep,
// during which the others declared it dead.
func TestNodeWakesUp(t *testing.T) {
	if runtime.GOOS == "windows" {
		needs.NotRun(t, "there is no SIGSTOP")
	}
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	c := m.start("c", "--join", a.invite())
	m.meets(a, b, c)
	if err := c.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*process{a, b} {
		eventually(t, "node "+p.name+" declares the suspended node dead", func() bool { return p.sees(2) })
	}
	if err := c.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	within(t, backWithin, 3, a, b, c)
}

// TestHangupStopsCleanly checks that SIGHUP causes a handover, as Ctrl-C does, and that the
// node is seen as left rather than dead.
func TestHangupStopsCleanly(t *testing.T) {
	if signal.Ignored(syscall.SIGHUP) { // under nohup, the nodes would inherit the ignored signal
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	m.meets(a, b)
	if err := b.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	select {
	case <-b.exited:
	case <-time.After(waitTimeout):
		t.Fatal("the node did not exit")
	}
	if !b.cmd.ProcessState.Success() {
		t.Errorf("the node exited with %s", b.cmd.ProcessState)
	}
	eventually(t, "the other node sees it as left", func() bool { return strings.Contains(a.must("peer", "ls"), "left") })
}

// TestCableIsPulled checks that two halves which declared each other dead reunite as soon as the
// network returns, although no connection was ever reset.
func TestCableIsPulled(t *testing.T) {
	l := newLAN(t)
	hosts := []string{"h1", "h2", "h3", "h4"}
	for i, h := range hosts {
		l.host(h, "10.77.0."+string(rune('1'+i))+"/24")
	}
	m := newMachine(t)
	nodes := []*process{m.startIn(l.space("h1"), "n1")}
	for _, h := range hosts[1:] {
		nodes = append(nodes, m.startIn(l.space(h), "n"+h[1:], "--join", nodes[0].invite()))
	}
	m.meets(nodes...)
	// Move two hosts to an isolated bridge.
	l.in("wire", "ip", "link", "add", "br1", "type", "bridge")
	l.in("wire", "ip", "link", "set", "br1", "up")
	for _, h := range hosts[2:] {
		l.in("wire", "ip", "link", "set", "dev", h, "master", "br1")
	}
	for _, p := range nodes {
		eventually(t, "node "+p.name+" is in one half", func() bool { return p.sees(2) })
	}
	// Wait until TCP's retransmission backoff is long.
	wait := time.NewTimer(30 * time.Second)
	<-wait.C
	for _, h := range hosts[2:] {
		l.in("wire", "ip", "link", "set", "dev", h, "master", "br0")
	}
	within(t, backWithin, 4, nodes...)
}

// TestMDNSFindsMovedNodes checks that two nodes find each other on their LAN after both changed
// address, and that a node of another mesh stays out.
func TestMDNSFindsMovedNodes(t *testing.T) {
	l := newLAN(t)
	for i, h := range []string{"h1", "h2", "h3"} {
		l.host(h, "10.77.0."+string(rune('1'+i))+"/24")
	}
	m := newMachine(t)
	a := m.startIn(l.space("h1"), "n1", "--mdns")
	b := m.startIn(l.space("h2"), "n2", "--mdns", "--join", a.invite())
	stranger := m.startIn(l.space("h3"), "n3", "--mdns")
	m.meets(a, b)
	a.interrupt()
	b.interrupt()
	for i, h := range []string{"h1", "h2"} {
		l.in(h, "ip", "address", "flush", "dev", "eth0")
		l.in(h, "ip", "address", "add", "10.77.0."+string(rune('7'+i))+"/24", "dev", "eth0")
	}
	a = m.startIn(l.space("h1"), "n1", "--mdns", "--listen", "/ip4/0.0.0.0/tcp/4777")
	b = m.startIn(l.space("h2"), "n2", "--mdns", "--listen", "/ip4/0.0.0.0/tcp/4778")
	m.meets(a, b)
	if !stranger.sees(1) {
		t.Errorf("a node of another mesh sees %d members", stranger.alive())
	}
}
