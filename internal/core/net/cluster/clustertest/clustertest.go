// Package clustertest runs the services of several nodes without a mesh. The members have real RPC
// wires on an in-memory network. There is no gossip and no failure detector: they share one view,
// which changes only when the test kills, restarts, adds or drains a member.
//
//	clustertest.Run(t, func(t *testing.T) {
//		c := clustertest.New(t, clustertest.Config{Members: 3, Setup: func(m *clustertest.Member) {
//			m.Run(newService(m.Cluster, m.Group).Run)
//		}})
//		c.Kill(1)
//	})
//
// Methods that start or stop members must be called from the test's goroutine. All others are safe
// for concurrent use.
package clustertest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/net/simnet"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
)

// Run runs f in virtual time. A Mesh also works in real time, without Run.
func Run(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// This runs last. Some goroutines of libp2p exit only at their next timer.
		t.Cleanup(func() { time.Sleep(2 * time.Minute) })
		f(t)
	})
}

// Config describes a Mesh. The zero value has one member without services.
type Config struct {
	Members int
	// Setup creates a member's services and registers their handlers. It is called at each boot,
	// before the wire starts.
	Setup func(*Member)
	// Capabilities is what each member offers to tasks. The default is two cores and 1 GiB for Wasm.
	Capabilities protocol.Needs
	Funcs        map[string]string       // see cluster.Config
	Region       func(member int) string // default: protocol.DefaultRegion for all
	Logger       *slog.Logger            // default: discard
	// Portable holds the members that are portable. It is read at each boot.
	Portable map[int]bool
}

// Mesh is a set of members, numbered from 0. The test's cleanup stops them.
type Mesh struct {
	// Net shapes and cuts the links. Its host numbers are the members' numbers.
	Net *simnet.Net

	t   testing.TB
	cfg Config

	mu      sync.Mutex
	records []*record
	holders map[protocol.CID][]peer.ID
	changed lifetime.Broadcast
}

// record is what outlives a member's boots. Mesh.mu guards it.
type record struct {
	view.Member
	key      crypto.PrivKey
	dir      string
	marksDir string
	roles    []string
	current  *Member

	pastRoles            []string // those that it had when it was revoked
	revoked, compromised bool
}

// Member is one boot of a node.
type Member struct {
	Index   int
	ID      peer.ID
	Dir     string // a directory that survives restarts
	Host    host.Host
	Wire    *rpc.Wire
	Cluster *cluster.Cluster
	Group   *lifetime.Group
	Logger  *slog.Logger
	Refused rpc.Tally
	Clock   cluster.Clock

	// Setup may set this. See rpc.Config.
	Receive func(ctx context.Context, from peer.ID, m protocol.Message)

	mesh      *Mesh
	services  []func(context.Context)
	onStop    []func()
	afterStop []func()
	stopped   bool
}

// Run starts a background service once Setup has returned.
func (m *Member) Run(service func(context.Context)) { m.services = append(m.services, service) }

// OnStop registers f to run when the member stops, before it waits for its goroutines.
func (m *Member) OnStop(f func()) { m.onStop = append(m.onStop, f) }

// AfterStop registers f to run once the member's goroutines have exited, to close a store.
func (m *Member) AfterStop(f func()) { m.afterStop = append(m.afterStop, f) }

// Provide records that the member holds roots. Provide and Holders replace the DHT.
func (m *Member) Provide(roots []protocol.CID) error {
	m.mesh.mu.Lock()
	defer m.mesh.mu.Unlock()
	for _, root := range roots {
		if !slices.Contains(m.mesh.holders[root], m.ID) {
			m.mesh.holders[root] = append(m.mesh.holders[root], m.ID)
		}
	}
	return nil
}

// Holders returns the members that have called Provide with root.
func (m *Member) Holders(_ context.Context, root protocol.CID) []peer.ID {
	m.mesh.mu.Lock()
	defer m.mesh.mu.Unlock()
	return slices.Clone(m.mesh.holders[root])
}

func (m *Member) stop() {
	if m.stopped {
		return
	}
	m.stopped = true
	m.Group.Stop()
	m.Wire.Close()
	for _, f := range m.onStop {
		f()
	}
	m.Group.Wait()
	_ = m.Host.Close()
	for _, f := range m.afterStop {
		f()
	}
}

// New starts the members and connects each to all others.
func New(t testing.TB, cfg Config) *Mesh {
	t.Helper()
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Capabilities.Cores == 0 {
		cfg.Capabilities = protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}, Cores: 2, Memory: 1 << 30}
	}
	c := &Mesh{
		Net: simnet.New(simnet.Config{Base: simnet.Link{Latency: time.Millisecond}}),
		t:   t, cfg: cfg, holders: map[protocol.CID][]peer.ID{},
	}
	for range max(1, cfg.Members) {
		c.Add()
	}
	return c
}

// Member returns the latest boot of member i.
func (c *Mesh) Member(i int) *Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.records[i].current
}

// ID returns the ID of member i.
func (c *Mesh) ID(i int) peer.ID { return c.Member(i).ID }

// Add starts a new member with all roles.
func (c *Mesh) Add() *Member {
	c.t.Helper()
	i := len(c.records)
	key, id := meshtest.NewKey(c.t)
	r := &record{key: key, dir: c.t.TempDir(), marksDir: c.t.TempDir(), roles: protocol.AllRoles(), Member: view.Member{
		ID: id, Name: fmt.Sprint("node", i), State: view.StateDead, Slots: c.cfg.Capabilities.Cores,
		Region: protocol.DefaultRegion, Load: load.Load{Has: c.cfg.Capabilities},
	}}
	if c.cfg.Region != nil {
		r.Region = c.cfg.Region(i)
	}
	c.mu.Lock()
	c.records = append(c.records, r)
	c.mu.Unlock()
	return c.boot(i)
}

// Kill stops member i, and the others see it as dead at once.
func (c *Mesh) Kill(i int) {
	c.Member(i).stop()
	c.SetState(i, view.StateDead)
}

// Restart kills member i if it is running, and starts a new boot with the same key and directory.
func (c *Mesh) Restart(i int) *Member {
	c.t.Helper()
	c.Kill(i)
	return c.boot(i)
}

// SetState changes how the others see member i, without starting or stopping it.
func (c *Mesh) SetState(i int, state string) {
	c.update(i, func(r *record) { r.State, r.Since, r.Turned = state, time.Now(), time.Now() })
}

// Drain sets whether member i is draining.
func (c *Mesh) Drain(i int, on bool) { c.update(i, func(r *record) { r.Draining = on }) }

// SetRoles replaces the roles of member i.
func (c *Mesh) SetRoles(i int, roles ...string) {
	c.update(i, func(r *record) { r.roles = slices.Sorted(slices.Values(roles)) })
}

// Revoke takes all rights from a member's signatures, as the removal of its inviter does. It stays connected.
func (c *Mesh) Revoke(i int, compromised bool) {
	c.update(i, func(r *record) {
		r.pastRoles = r.roles
		r.roles = nil
		r.revoked = true
		r.compromised = compromised
	})
}

func (c *Mesh) update(i int, f func(*record)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c.records[i])
	c.changed.Notify()
}

func (c *Mesh) boot(i int) *Member {
	c.t.Helper()
	r, machine := c.records[i], c.Net.Host(i)
	h, err := tcphost.New(tcphost.Config{Key: r.key, Transport: machine.Transport})
	if err != nil {
		c.t.Fatal(err)
	}
	m := &Member{
		Index: i, ID: r.ID, Dir: r.dir, Host: h, Group: lifetime.NewGroup(), Logger: c.cfg.Logger.With("node", r.Name), mesh: c,
		Receive: func(context.Context, peer.ID, protocol.Message) {},
	}
	v := &memberView{mesh: c, member: m, self: r, boot: r.Boot + 1, ready: make(chan struct{}), marks: c.loadMarks(m, r)}
	m.Wire = rpc.New(rpc.Config{
		Host: h, Logger: m.Logger, Refused: m.Refused.Refuse, Alive: v.Alive, Changed: v.Changed, While: v.While,
		Receive: func(ctx context.Context, from peer.ID, message protocol.Message) { m.Receive(ctx, from, message) },
		About: func() protocol.Answerer {
			return protocol.Answerer{Boot: v.boot, Clock: m.Clock.Local(), Draining: v.Draining(m.ID)}
		},
	})
	m.Cluster = cluster.New(cluster.Config{
		Rate:       func(peer.ID) float64 { return 0 },
		Membership: v, Wire: m.Wire, Clock: &m.Clock, Refused: &m.Refused, Group: m.Group, Logger: m.Logger,
		Name: r.Name, Capabilities: c.cfg.Capabilities, Funcs: c.cfg.Funcs,
	})
	c.update(i, func(r *record) { r.current, r.Boot, r.Draining = m, v.boot, false })
	c.t.Cleanup(m.stop)
	c.exchangeMarks(m)
	if c.cfg.Setup != nil {
		c.cfg.Setup(m)
	}
	m.Wire.Start()
	if err := h.Network().Listen(ma.StringCast(machine.Listen())); err != nil {
		c.t.Fatal(err)
	}
	c.connect(m)
	c.SetState(i, view.StateAlive)
	close(v.ready)
	for _, service := range m.services {
		m.Group.Run(service)
	}
	return m
}

// connect exchanges addresses with the running members and dials them.
func (c *Mesh) connect(m *Member) {
	learn := func(h, of host.Host) {
		h.Peerstore().ClearAddrs(of.ID())
		h.Peerstore().AddAddrs(of.ID(), of.Network().ListenAddresses(), peerstore.PermanentAddrTTL)
		h.Network().(*swarm.Swarm).Backoff().Clear(of.ID())
	}
	for _, r := range c.records {
		if other := r.current; other != m && !other.stopped {
			learn(m.Host, other.Host)
			learn(other.Host, m.Host)
			if err := m.Host.Connect(c.t.Context(), peer.AddrInfo{ID: other.ID}); err != nil {
				c.t.Logf("member %d cannot reach member %d: %v", m.Index, other.Index, err) // the test may have cut the link
			}
		}
	}
}
