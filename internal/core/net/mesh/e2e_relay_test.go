//go:build e2e

package mesh

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// randomTopology returns a network in which each machine can dial its inviter, or be dialed by it.
func randomTopology(r *rand.Rand) (w *topology, inviters []int) {
	w = &topology{tunnels: map[[2]int]bool{}}
	sites, regions, nodes := 2+r.IntN(4), 1+r.IntN(3), 5+r.IntN(3)
	for range sites {
		w.open = append(w.open, r.IntN(3) == 0)
		w.closed = append(w.closed, r.IntN(5) == 0)
	}
	for i := range nodes {
		w.site = append(w.site, r.IntN(sites))
		w.region = append(w.region, fmt.Sprint("r", r.IntN(regions)))
		inviter := r.IntN(max(i, 1))
		inviters = append(inviters, inviter)
		if !w.allows(i, inviter) {
			w.tunnels[[2]int{i, inviter}] = true
		}
	}
	for range r.IntN(3) {
		w.tunnels[[2]int{r.IntN(nodes), r.IntN(nodes)}] = true
	}
	return w, inviters
}

// reaches reports whether a can exchange data with b. Like a job, it watches b's region and then dials.
func reaches(a, b *testNode) bool {
	ctx, cancel := context.WithTimeout(context.Background(), link.DialTimeout)
	defer cancel()
	if a.Region() != b.Region() {
		a.WatchRegion(b.Region())
		_ = a.Host().Connect(ctx, peer.AddrInfo{ID: b.ID()})
	}
	conn := link.ShortestConn(a.Host().Network(), b.ID())
	return conn != nil && link.RoundTrip(ctx, conn, time.Second) == nil
}

// TestEveryPairConnects checks random sites, NATs, tunnels and regions.
func TestEveryPairConnects(t *testing.T) {
	seeds := 3
	if os.Getenv("MESHNODE_TEST_LONG") != "" {
		seeds = 60
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w, inviters := randomTopology(rand.New(rand.NewPCG(uint64(seed), 0)))
				nodes := startAll(t, w, inviters)
				deadline := time.Now().Add(5 * time.Minute)
				for i, a := range nodes {
					for j, b := range nodes {
						for i != j && w.needsLink(i, j) && !reaches(a, b) {
							if time.Now().After(deadline) {
								t.Fatalf("%d does not reach %d in %+v: %+v", i, j, w, a.dialer.LastFailure(b.ID()))
							}
							time.Sleep(time.Second)
						}
					}
				}
			})
		})
	}
}

// homes returns a public machine 0, and machines behind a NAT each.
func homes(regions ...string) (*topology, []int) {
	w := &topology{region: regions, open: make([]bool, len(regions)), closed: make([]bool, len(regions))}
	w.open[0] = true
	for i := range regions {
		w.site = append(w.site, i)
	}
	return w, make([]int, len(regions))
}

// TestDetourIsReplaced checks a chain in which no member reaches both ends, until a tunnel opens.
func TestDetourIsReplaced(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w, _ := homes("r", "r", "r", "r")
		w.closed[3] = true
		w.tunnels = map[[2]int]bool{{3, 2}: true}
		nodes := startAll(t, w, []int{0, 0, 0, 2})
		end := nodes[3]
		meshtest.Await(t, "a detour", func() bool { return reaches(end, nodes[1]) })
		time.Sleep(5 * time.Second)
		simulated(t).SetFirewall(func(from, to int) bool { return to == 0 || w.allows(from, to) })
		time.Sleep(2 * time.Minute)
		if l := end.Link(nodes[1].ID()); !reaches(end, nodes[1]) || len(l.Relays) != 1 {
			t.Errorf("the link is %+v", l)
		}
	})
}

// TestOutageEndsQuickly checks that a node behind a NAT regains its direct and relayed links within five
// seconds of its network's return, whether or not the relay is in its region.
func TestOutageEndsQuickly(t *testing.T) {
	for _, server := range []string{"home", "cloud"} {
		t.Run(server, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w, inviters := homes(server, "home", "home")
				nodes := startAll(t, w, inviters)
				laptop := nodes[1]
				meshtest.Await(t, "a relayed link", func() bool { return reaches(laptop, nodes[2]) })
				if l := laptop.Link(nodes[2].ID()); l.Kind != api.LinkRelayed || l.Relays[0] != nodes[0].ID() {
					t.Fatalf("the link is %+v", l)
				}
				time.Sleep(10 * time.Second)
				simulated(t).Unplug(1)
				time.Sleep(15 * time.Second)
				for _, c := range laptop.Host().Network().Conns() {
					_ = c.Close() // as the kernel would
				}
				time.Sleep(30 * time.Second)
				simulated(t).Plug(1)
				began := time.Now()
				meshtest.Await(t, "the links", func() bool { return laptop.Connected(nodes[0].ID()) && reaches(laptop, nodes[2]) })
				if took := time.Since(began); took > 5*time.Second {
					t.Errorf("the links returned after %s", took)
				}
			})
		})
	}
}
