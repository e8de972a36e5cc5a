//go:build e2e

package ranknet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/core/net/pipes"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/netns"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/subprocesstest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// machines is a mesh whose members share a pool.
type machines struct {
	*testMesh
	t      testing.TB
	pool   *subprocesstest.Pool
	policy *sandbox.Policy // nil without a sandbox
}

func newMachines(t testing.TB, confined bool) *machines {
	needs.Tools(t, "python3")
	if err := netns.Probe(confined); err != nil {
		needs.NotRun(t, "%v", err)
	}
	dir := t.TempDir()
	m := &machines{testMesh: newMesh(t, 3), t: t, pool: subprocesstest.NewPool(t, subprocess.Config{Dir: dir})}
	if confined {
		survey := must(sandbox.NewSurvey(sandbox.Config{NodeDir: dir, Path: "/usr/bin:/bin", Local: []string{"/etc"}}))
		m.policy = must(survey.Policy())
	}
	return m
}

// start runs an idle rank on the member with its number. In a sandbox, only the first asks for the network.
func (m *machines) start(cfg Config) *rank {
	m.t.Helper()
	network := must(m.services[cfg.Rank].Join(m.t.Context(), cfg))
	offered := make(chan *attach.Task, 1)
	setup := command.Setup{Network: network.Setup(), Access: &attach.Config{Offer: func(task *attach.Task) { offered <- task }}}
	setup.Files.Shipped = []subprocess.File{{Name: "rank.py", Path: "testdata/rank.py"}}
	if m.policy != nil {
		setup.Sandbox = m.policy.Clone()
		setup.Sandbox.Network = cfg.Rank == 0
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	ended := make(chan struct{})
	var err error
	go func() {
		defer close(ended)
		_, err = m.pool.Run(ctx, subprocess.Run{Program: command.Single{Setup: setup, Text: "exec sleep 600"}, Immediate: true})
	}()
	r := &rank{t: m.t, stop: func() {
		cancel()
		<-ended
	}}
	m.t.Cleanup(r.stop)
	select {
	case r.Task = <-offered:
	case <-ended:
		m.t.Fatalf("rank %d did not start: %v", cfg.Rank, err)
	}
	return r
}

// canary returns the port of a listener of the machine, and fails the test if anything connects to it.
func canary(t *testing.T) int {
	listener := must(net.Listen("tcp", "127.0.0.1:0")).(*net.TCPListener)
	t.Cleanup(func() {
		defer listener.Close()
		must(0, listener.SetDeadline(time.Now().Add(10*time.Millisecond)))
		if conn, err := listener.Accept(); err == nil {
			conn.Close()
			t.Error("a rank has reached a listener of its machine")
		}
	})
	return listener.Addr().(*net.TCPAddr).Port
}

func TestPrivateNetwork(t *testing.T) {
	for name, confined := range map[string]bool{"sandbox": true, "unconfined": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testPrivateNetwork(t, newMachines(t, confined))
		})
	}
}

func testPrivateNetwork(t *testing.T, m *machines) {
	first := m.start(Config{Attempt: "one", Rank: 0, Nodes: m.nodes[:2]})
	first.call("describe").want("rank0 10.213.0.1 10.213.0.1 eth0")
	first.shell("cat /sys/class/net/eth0/mtu").want("65000")
	if os.Geteuid() != 0 || m.policy != nil {
		first.shell("grep CapEff /proc/self/status").want("CapEff:\t0000000000000000")
	}

	// A connection waits for a rank whose node has not even joined.
	early := first.call("send", "rank1", 7001, 0)
	second := m.start(Config{Attempt: "one", Rank: 1, Nodes: m.nodes[:2]})
	early.want("ECONNREFUSED")
	second.call("count", 7000).want("listening")
	first.call("send", "rank1", 7000, 16).want("16777216")
	datagrams := second.call("receive_datagram", 7000).want("listening")
	first.call("send_datagram", "rank1", 7000, 65507).want("sent") // in two fragments
	datagrams.want("10.213.0.1 65507")

	forwarded := must(second.Dial(t.Context(), 7000))
	defer forwarded.Close()
	must(0, forwarded.CloseWrite())
	if answer := must(io.ReadAll(forwarded)); string(answer) != "0" {
		t.Errorf("a forward got %q", answer)
	}

	// Another attempt has the same addresses, and one more.
	m.start(Config{Attempt: "two", Rank: 1, Nodes: m.nodes}).call("count", 7001).want("listening")
	m.start(Config{Attempt: "two", Rank: 2, Nodes: m.nodes}).call("count", 7001).want("listening")
	first.call("send", "10.213.0.2", 7001, 0).want("ECONNREFUSED")
	first.call("send", "10.213.0.3", 7001, 0).want("ENETUNREACH")

	port := canary(t)
	first.call("send", "127.0.0.1", port, 0).want("ECONNREFUSED")
	first.call("send", gateway.Addr(), port, 0).want("ENETUNREACH")
	first.call("fetch", fmt.Sprintf("http://127.0.0.1:%d/", port)).want("403")
	if m.policy != nil {
		second.call("send", proxyAddress.Addr(), proxyAddress.Port(), 0).want("ECONNREFUSED")
		second.shell("echo ${https_proxy-unset}").want("unset")
	}

	// The address of a rank that has exited still answers, and its child serves no other task.
	second.stop()
	first.call("send", "rank1", 7000, 0).want("ECONNREFUSED")
	next := command.Single{Sandbox: m.policy, Text: "uname -n"}
	if got := subprocesstest.Run(t, m.pool, subprocess.Run{Program: next}, ""); strings.TrimSpace(got.Out) != must(os.Hostname()) {
		t.Errorf("the next task ran on %q: %v", got.Out, got.Err)
	}
}

// datagram returns the frame of a UDP packet for the first rank.
func datagram(from string, port uint16, size int) []byte {
	const protocolUDP, headerSize = 17, 8
	udp := make([]byte, headerSize+size)
	binary.BigEndian.PutUint16(udp[2:], port)
	binary.BigEndian.PutUint16(udp[4:], uint16(len(udp)))
	return frame.Append(nil, framePacket, newPacket(netip.MustParseAddr(from), netip.MustParseAddr("10.213.0.1"), protocolUDP, udp))
}

func TestPrivateNetworkChecksSources(t *testing.T) {
	t.Parallel()
	m := newMachines(t, false)
	cfg := Config{Attempt: "one", Nodes: m.nodes}
	received := m.start(cfg).call("receive_datagram", 7000).want("listening")

	cfg.Rank = 2
	misnamed := must(m.services[1].dial(t.Context(), &cfg, 0))
	_, _ = misnamed.Write(datagram("10.213.0.3", 7000, 1)) // it may have been aborted already
	if _, err := misnamed.Read(make([]byte, 1)); !errors.Is(err, pipes.ErrLost) {
		t.Errorf("a stream with another node's rank ended with %v", err)
	}

	cfg.Rank = 1
	l := must(m.services[1].dial(t.Context(), &cfg, 0))
	must(l.Write(frame.Append(nil, framePacket, []byte{plainIPv4})))
	must(l.Write(datagram("10.213.0.3", 7000, 2)))
	must(l.Write(datagram("10.213.0.2", 7000, 3)))
	received.want("10.213.0.2 3")
}

func TestPrivateNetworkSurvivesOutage(t *testing.T) {
	t.Parallel()
	outage := 100 * time.Millisecond
	if os.Getenv(needs.Long) != "" {
		outage = 20 * time.Second
	}
	m := newMachines(t, false)
	m.start(Config{Attempt: "one", Rank: 1, Nodes: m.nodes}).call("count", 7000).want("listening")
	sender := m.start(Config{Attempt: "one", Nodes: m.nodes}).call("send", "rank1", 7000, 8, "pause").want("connected")

	m.Net.Unplug(1)
	must(io.WriteString(sender.Stdin, "\n"))
	time.Sleep(outage)
	_ = m.Member(0).Host.Network().ClosePeer(m.ID(1))
	_ = m.Member(1).Host.Network().ClosePeer(m.ID(0))
	m.Net.Plug(1)
	host := m.Member(1).Host
	host.Network().(*swarm.Swarm).Backoff().Clear(m.ID(0))
	must(0, host.Connect(t.Context(), peer.AddrInfo{ID: m.ID(0), Addrs: m.Member(0).Host.Addrs()}))
	sender.want("8388608")
}

// BenchmarkTransfer measures one TCP connection between two ranks. The nodes' own network is in memory.
func BenchmarkTransfer(b *testing.B) {
	const mebibytes = 256
	m := newMachines(b, false)
	m.start(Config{Attempt: "one", Rank: 1, Nodes: m.nodes}).call("count", 7000).want("listening")
	sender := m.start(Config{Attempt: "one", Nodes: m.nodes})
	b.SetBytes(mebibytes << 20)
	for b.Loop() {
		sender.call("send", "rank1", 7000, mebibytes).want(fmt.Sprint(mebibytes << 20))
	}
}
