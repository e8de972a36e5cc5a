package mesh

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// TestMain fails if goroutines outlive the tests. It retries because memberlist's probes and
// gossipsub's loops exit with a delay.
func TestMain(m *testing.M) {
	needs.Parallel(8)
	needs.Memory()
	status := m.Run()
	end := time.Now().Add(meshtest.Timeout)
	err := goleak.Find()
	for err != nil && time.Now().Before(end) {
		err = goleak.Find()
	}
	if err != nil && status == 0 {
		fmt.Fprintln(os.Stderr, "goroutines are left:", err)
		status = 1
	}
	os.Exit(status)
}

// networks maps each test that runs under simulate to its *meshtest.Net.
var networks sync.Map

// simulate runs a parallel test in virtual time. Its nodes use an in-memory network.
func simulate(t *testing.T, f func(t *testing.T)) {
	t.Parallel()
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		networks.Store(t, sim)
		defer networks.Delete(t)
		f(t)
	})
}

// testConfig returns the configuration of a new node.
func testConfig(t *testing.T) Config { return configIn(t, t.TempDir()) }

// configIn returns the configuration of a node in dir. The node listens on loopback, or on a new
// simulated machine under simulate.
func configIn(t *testing.T, dir string) Config {
	cfg := Config{Dir: dir, Name: "test", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoDHTRefresh: true, Slots: 2}
	if sim, ok := networks.Load(t); ok {
		machine := sim.(*meshtest.Net).NextMachine()
		cfg.Listen, cfg.Transport = []string{machine.Listen()}, machine.Transport
	}
	return cfg
}

// testNode is a running Mesh.
type testNode struct {
	*Mesh
	err chan error // receives the result of Run
}

// launch starts a mesh without waiting for it to be ready. It calls prepare between New and Run.
func launch(t *testing.T, cfg Config, prepare ...func(*Mesh)) *testNode {
	t.Helper()
	m, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range prepare {
		p(m)
	}
	r := &testNode{Mesh: m, err: make(chan error, 1)}
	go func() { r.err <- m.Run(context.Background()) }()
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

// start starts a mesh and waits until it is ready.
func start(t *testing.T, cfg Config) *testNode {
	t.Helper()
	r := launch(t, cfg)
	select {
	case <-r.Ready():
	case err := <-r.err:
		t.Fatalf("run: %v", err)
	case <-time.After(meshtest.Timeout):
		t.Fatal("not ready")
	}
	return r
}

// pair starts a founder and one node that it invited.
func pair(t *testing.T) (a, b *testNode) {
	t.Helper()
	a = start(t, testConfig(t))
	b = start(t, joining(t, a))
	awaitAlive(t, 2, a, b)
	return a, b
}

// joining returns a configuration with a fresh token.
func joining(t *testing.T, inviter *testNode) Config {
	t.Helper()
	token, err := inviter.Invite(protocol.Terms{}, 1, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	cfg := testConfig(t)
	cfg.Join = token
	return cfg
}

// grow starts a mesh of n nodes, founder first.
func grow(t *testing.T, n int) []*testNode {
	t.Helper()
	nodes := []*testNode{start(t, testConfig(t))}
	for range n - 1 {
		nodes = append(nodes, launch(t, joining(t, nodes[0])))
	}
	awaitAlive(t, n, nodes...)
	return nodes
}

// awaitAlive waits until each of the nodes has n live members.
func awaitAlive(t *testing.T, n int, nodes ...*testNode) {
	t.Helper()
	end := time.After(meshtest.Timeout)
	for _, r := range nodes {
		for {
			changed := r.Changed()
			if len(r.Alive()) == n {
				break
			}
			select {
			case <-changed:
			case <-end:
				t.Fatalf("%s has %d live members, not %d: %+v", r.ID(), len(r.Alive()), n, r.Members())
			}
		}
	}
}

func stateOf(r *testNode, p peer.ID) string {
	for _, m := range r.Members() {
		if m.ID == p {
			return m.State
		}
	}
	return ""
}

func awaitExit(t *testing.T, r *testNode) error {
	t.Helper()
	select {
	case err := <-r.err:
		return err
	case <-time.After(meshtest.Timeout):
		t.Fatal("Run did not end")
		return nil
	}
}

func TestFoundInviteJoin(t *testing.T) {
	t.Parallel()
	a, b := pair(t)
	if a.MeshID() != b.MeshID() || a.ID() == b.ID() {
		t.Fatalf("meshes %s and %s", a.MeshID(), b.MeshID())
	}
	if !a.IsMember(b.ID()) || !b.IsMember(a.ID()) || !slices.Equal(a.Roles(b.ID()), protocol.AllRoles()) {
		t.Errorf("roles of the joiner: %v", a.Roles(b.ID()))
	}
	for _, m := range a.Members() {
		if m.Self != (m.ID == a.ID()) || m.State != view.StateAlive || m.Name != "test" || m.Slots != 2 || m.Boot == 0 {
			t.Errorf("member %+v", m)
		}
		if len(m.Addrs) == 0 || !strings.HasSuffix(m.Addrs[0], "/p2p/"+m.ID.String()) {
			t.Errorf("addresses %v", m.Addrs)
		}
	}
}

func TestTokenAdmitsOneNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 3)
		cfg := joining(t, nodes[1])
		start(t, cfg)
		awaitAlive(t, 4, nodes...)
		cfg.Dir = t.TempDir()
		err := awaitExit(t, launch(t, cfg))
		var refused *auth.RefusedError
		if !errors.Is(err, auth.ErrSpent) || !errors.As(err, &refused) || !strings.Contains(err.Error(), "already used") {
			t.Errorf("a token's second use: %v", err)
		}
	})
}

func TestExpiredTokenIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		past := time.Now().Add(-2 * time.Hour)
		// Issue a token that has already expired.
		token, err := protocol.NewToken(chainAt(t, a, past), a.Key(), a.Addrs(), protocol.AllRoles(), past, past.Add(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		cfg := testConfig(t)
		cfg.Join = token.String()
		if _, err := New(cfg); !errors.Is(err, protocol.ErrExpired) {
			t.Errorf("an expired token: %v", err)
		}
		cfg.Join = token.String()[:100]
		if _, err := New(cfg); !errors.Is(err, protocol.ErrToken) {
			t.Errorf("half a token: %v", err)
		}
	})
}

// chainAt returns the chain that a would have if it had founded its mesh at the given time.
func chainAt(t *testing.T, a *testNode, at time.Time) *protocol.Chain {
	t.Helper()
	key, _, err := a.dir.Key(datadir.MeshKeyFile)
	if err != nil {
		t.Fatal(err)
	}
	chain, err := protocol.Found(key, a.ID(), at)
	if err != nil {
		t.Fatal(err)
	}
	return chain
}

func TestStrangersGetNoStream(t *testing.T) {
	t.Parallel()
	a := start(t, testConfig(t))
	other := start(t, testConfig(t))
	plain, err := tcphost.Loopback()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = plain.Close() })
	var streams sync.Map
	a.Host().SetStreamHandler("/probe", func(s network.Stream) {
		streams.Store(s.Conn().RemotePeer(), true)
		_ = s.Reset()
	})
	info, err := peer.AddrInfoFromString(a.Addrs()[0])
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), meshtest.Timeout)
	defer cancel()
	if err := other.Host().Connect(ctx, *info); !errors.Is(err, protocol.ErrWrongMesh) {
		t.Errorf("a node of another mesh: %v", err)
	}
	// A plain host may consider the connection open until it is dropped.
	if err := plain.Connect(ctx, *info); err == nil {
		if s, err := plain.NewStream(ctx, a.ID(), "/probe"); err == nil {
			_, err = s.Read(make([]byte, 1))
			if err == nil {
				t.Error("a plain host got an answer")
			}
		}
	}
	if n := len(a.Host().Network().Peers()); n != 0 {
		t.Errorf("%d strangers are connected", n)
	}
	streams.Range(func(p, _ any) bool { t.Errorf("%s opened a stream", p); return true })
}

func TestRestartNeedsNoToken(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		cfg := joining(t, a)
		b := start(t, cfg)
		awaitAlive(t, 2, a, b)
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		awaitAlive(t, 1, a)
		boot, addrs := b.Boot(), b.id.ID
		token := cfg.Join
		cfg.Join = ""
		again := start(t, cfg)
		awaitAlive(t, 2, a, again)
		if again.ID() != addrs || again.Boot() == boot {
			t.Errorf("restarted as %s with boot ID %d", again.ID(), again.Boot())
		}
		meshtest.Await(t, "the new boot ID", func() bool {
			return slices.ContainsFunc(a.Members(), func(m view.Member) bool { return m.ID == again.ID() && m.Boot == again.Boot() })
		})
		if err := again.Close(); err != nil {
			t.Fatal(err)
		}
		cfg.Join = token // same mesh, so only the token's addresses are used
		awaitAlive(t, 2, start(t, cfg))
		other := start(t, testConfig(t))
		cfg = joining(t, other)
		cfg.Dir = string(a.dir)
		if err := a.Close(); err != nil { // this saves its roster
			t.Fatal(err)
		}
		if _, err := New(cfg); !errors.Is(err, protocol.ErrWrongMesh) {
			t.Errorf("a token of another mesh: %v", err)
		}
	})
}

func TestRestartWhileOthersAreDown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		cfg := b.cfg
		cfg.Join, cfg.Boot = "", 0
		acfg := a.cfg
		acfg.Boot = 0
		meshtest.Await(t, "addresses on disk", func() bool {
			ours, _ := a.dir.Read(datadir.BookFile)
			theirs, _ := b.dir.Read(datadir.BookFile)
			return ours != nil && theirs != nil
		})
		b.Kill()
		a.Kill()
		again := start(t, cfg)
		if n := len(again.Alive()); n != 1 {
			t.Errorf("%d alive", n)
		}
		// Each node knows the other's last port, whether or not that has changed.
		awaitAlive(t, 2, start(t, acfg), again)
	})
}

func TestLeaveDiffersFromDeath(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 5)
		began := time.Now()
		if err := nodes[2].Close(); err != nil {
			t.Fatal(err)
		}
		t.Logf("leaving took %v", time.Since(began))
		rest := slices.Concat(nodes[:2], nodes[3:])
		awaitAlive(t, 4, rest...)
		for _, r := range rest {
			meshtest.Await(t, "farewell", func() bool { return stateOf(r, nodes[2].ID()) == view.StateLeft })
		}
	})
}

func TestConnectionsComeBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 4)
		for _, r := range nodes {
			for _, c := range r.Host().Network().Conns() {
				_ = c.Close()
			}
		}
		for _, r := range nodes {
			meshtest.Await(t, "all connections", func() bool { return len(r.Host().Network().Peers()) == 3 })
		}
		awaitAlive(t, 4, nodes...)
	})
}

func TestAnnounceReachesOthers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 4)
		said := load.Load{Running: 3, Queued: 7, FreeMemory: 1 << 30, FreeDisk: 1 << 40, Blocks: 5, Bytes: 6 << 20, Has: protocol.Needs{
			Cores: 2, Memory: 2 << 30, Kinds: []protocol.ProgramKind{protocol.Wasm}, Funcs: []string{"f@1"}, Labels: []string{"gpu"},
		}}
		nodes[1].Announce(said)
		for _, r := range nodes {
			meshtest.Await(t, "the load report", func() bool {
				return slices.ContainsFunc(r.Members(), func(m view.Member) bool { return m.ID == nodes[1].ID() && m.Load.Equal(said) })
			})
		}
	})
}

func TestPortInUse(t *testing.T) {
	t.Parallel()
	a := start(t, testConfig(t))
	cfg := testConfig(t)
	addr, _, _ := strings.Cut(a.Addrs()[0], "/p2p/")
	cfg.Listen = []string{addr}
	err := awaitExit(t, launch(t, cfg))
	if err == nil || !strings.Contains(err.Error(), "address already in use") || !strings.Contains(err.Error(), addr) ||
		!strings.Contains(err.Error(), "--listen") {
		t.Errorf("a port in use: %v", err)
	}
}

func TestBadConfig(t *testing.T) {
	t.Parallel()
	for _, listen := range []string{"", "127.0.0.1:80", "/ip4/127.0.0.1/udp/1/quic-v1", "/ip4/127.0.0.1"} {
		cfg := testConfig(t)
		cfg.Listen = []string{listen}
		if m, err := New(cfg); err == nil {
			t.Errorf("listen address %q was accepted", listen)
			_ = m.Close()
		}
	}
	if _, err := New(Config{}); err == nil {
		t.Error("no directory was accepted")
	}
}

func TestCloseWithoutRun(t *testing.T) {
	t.Parallel()
	m, err := New(testConfig(t))
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}
	if err := m.Run(context.Background()); err == nil {
		t.Error("a closed mesh ran")
	}
}

func TestRolesNarrowInvitations(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, testConfig(t))
		token, err := a.Invite(protocol.Terms{}, 1, []string{protocol.RoleWork}, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		cfg := testConfig(t)
		cfg.Join = token
		b := start(t, cfg)
		if got := b.Roles(b.ID()); !slices.Equal(got, []string{protocol.RoleWork}) {
			t.Errorf("roles %v", got)
		}
		if _, err := b.Invite(protocol.Terms{}, 1, nil, 0); !errors.Is(err, protocol.ErrNotAdmin) {
			t.Errorf("a worker invited: %v", err)
		}
		if _, err := a.Invite(protocol.Terms{}, 1, []string{"king"}, 0); err == nil {
			t.Error("an unknown role was given")
		}
	})
}

// awaitRegion waits until each node knows that the region has n members.
func awaitRegion(t *testing.T, name string, n int, nodes ...*testNode) {
	t.Helper()
	for _, r := range nodes {
		meshtest.Await(t, r.Region()+" hears of "+name, func() bool {
			return slices.ContainsFunc(r.Regions(), func(i region.Info) bool { return i.Name == name && i.Members == n })
		})
	}
}
