package load

import (
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// peersPerNode is how many peers each node connects to. It exceeds the overlay's degree, but is far
// from a full mesh, which 256 nodes in one process could not sustain.
const peersPerNode = 12

// TestLoadBudget measures what a node receives while every member changes its load constantly.
// MESHNODE_LOAD_MEMBERS and MESHNODE_LOAD_SECONDS make the test larger and longer.
func TestLoadBudget(t *testing.T) { meshtest.Simulate(t, testLoadBudget) }

func testLoadBudget(t *testing.T, sim *meshtest.Net) {
	n, seconds := fromEnv("MESHNODE_LOAD_MEMBERS", 12), fromEnv("MESHNODE_LOAD_SECONDS", 4)
	all := gossipers(t, sim, n, nil)
	busy := func(d time.Duration) {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for end := time.Now().Add(d); time.Now().Before(end); <-tick.C {
			for _, g := range all {
				g.Announce(Load{
					Running: rand.IntN(5), Queued: rand.IntN(200), FreeMemory: rand.Int64N(64 << 30), FreeDisk: 1 << 40, Blocks: 100_000, Bytes: 1 << 36,
					Has: protocol.Needs{
						Cores: 4, Memory: 64 << 30, Kinds: []protocol.ProgramKind{protocol.Wasm, protocol.Exec}, Labels: []string{"gpu", "zone=a"},
					},
				})
			}
		}
	}
	busy(time.Duration(seconds) * time.Second) // use up the initial burst allowance
	before := make([]int64, n)
	for i, g := range all {
		before[i] = g.bytes.Load()
	}
	began := time.Now()
	busy(time.Duration(seconds) * time.Second)
	var limit, sum float64
	for i, g := range all {
		rate := float64(g.bytes.Load()-before[i]) / time.Since(began).Seconds()
		limit, sum = max(limit, rate), sum+rate
	}
	reached := 0
	for _, g := range all {
		for _, other := range all {
			if loadAt(g, other.cfg.Self).Blocks > 0 {
				reached++
			}
		}
	}
	t.Logf("%d members in %d s: %.0f bytes/s received on average, %.0f at most; %d of %d loads known", n, seconds, sum/float64(n), limit, reached, n*(n-1))
	if limit > loadBudget {
		t.Errorf("a node receives %.0f bytes/s, more than %d", limit, loadBudget)
	}
	if sum == 0 {
		t.Error("nothing was received")
	}
}

func fromEnv(name string, usual int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return usual
}

// fakeMembers is a view of a fixed set of live members that keeps the latest report of each.
type fakeMembers struct {
	all    []peer.ID
	joined time.Time

	mu      sync.Mutex
	reports map[peer.ID]Report
	arrived map[peer.ID]time.Time
}

func (f *fakeMembers) Live() []peer.ID    { return f.all }
func (f *fakeMembers) has(p peer.ID) bool { return slices.Contains(f.all, p) }

func (f *fakeMembers) State(p peer.ID) (string, time.Time) {
	if !f.has(p) {
		return "", time.Time{}
	}
	return "alive", f.joined
}

func (f *fakeMembers) ApplyReport(p peer.ID, r Report, now time.Time) (bool, time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Seq <= f.reports[p].Seq {
		return false, f.arrived[p]
	}
	f.reports[p], f.arrived[p] = r, now
	return true, now
}

// loadAt returns the load of p that g has stored.
func loadAt(g *Gossip, p peer.ID) Load {
	f := g.cfg.Members.(*fakeMembers)
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reports[p].Load
}

// gossipers starts n nodes that only exchange load reports. The hosts in extra are members too,
// but run no gossip.
func gossipers(t *testing.T, sim *meshtest.Net, n int, refused func(api.Refusal), extra ...host.Host) []*Gossip {
	t.Helper()
	var hosts []host.Host
	for range n {
		hosts = append(hosts, sim.NewHost())
	}
	var ids []peer.ID
	for _, h := range slices.Concat(hosts, extra) {
		ids = append(ids, h.ID())
	}
	mesh := meshtest.NewID(t)
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	var all []*Gossip
	for i, h := range hosts {
		members := &fakeMembers{all: ids, joined: time.Now(), reports: map[peer.ID]Report{}, arrived: map[peer.ID]time.Time{}}
		g := New(Config{
			Self: h.ID(), Boot: 1, Slots: 4, Members: members, IsMember: members.has, Refused: refused, Logger: slog.New(slog.DiscardHandler),
		})
		if err := g.Start(t.Context(), h, mesh, protocol.DefaultRegion, members.has); err != nil {
			t.Fatal(err)
		}
		all = append(all, g)
		for _, earlier := range rand.Perm(i)[:min(i, peersPerNode/2)] {
			sim.ConnectDirectly(h, hosts[earlier])
		}
	}
	for _, g := range all { // wait for neighbors, or the first reports are lost
		meshtest.Await(t, "neighbors", func() bool { return len(g.topic.ListPeers()) >= min(n-1, gossipDlo) })
		wg.Go(func() { g.Run(t.Context()) })
	}
	return all
}
