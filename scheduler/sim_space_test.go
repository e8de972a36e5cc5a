package scheduler

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/disk/budget"
	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

// stores gives the nodes of a simulation limited space. Without it, all blocks fit.
type stores struct {
	capacities []int64                // by node
	results    map[protocol.Key]int64 // the size of each task's result
	sizes      map[protocol.CID]int64 // of the inputs, and of the results that have been computed
	lost       int                    // the index of the node that fails for good, or -1
	sheds      int
}

const keepCopies mutation = "copies take any space, and never give way to tasks (R24)"

func (n *simNode) capacity() int64 {
	if n.s.stores == nil {
		return 0
	}
	return n.s.stores.capacities[n.index]
}

func (n *simNode) balance() (b budget.Balance) {
	for c := range n.disk.blocks {
		b.Used += n.s.stores.sizes[c]
	}
	b.Free = max(0, n.capacity()-b.Used)
	return b
}

func (n *simNode) isFull() bool { return n.disk.full || n.s.stores != nil && n.balance().Full() }

// admits reports whether the node has room for a copy.
func (n *simNode) admits(class protocol.SpaceClass, c protocol.CID) bool {
	switch {
	case n.s.stores == nil || n.disk.blocks[c]:
		return true
	case n.s.mutation == keepCopies:
		class = protocol.SpaceLast
	case class == protocol.SpaceStandby && n.hasShed:
		return false
	}
	return n.s.stores.sizes[c] <= n.balance().Room(class)
}

// hasRoomFor reports whether the node can store the result of a run.
func (n *simNode) hasRoomFor(k protocol.Key) bool {
	return n.s.stores == nil || n.s.stores.results[k] <= n.balance().Limit(protocol.SpaceWrite)
}

// shed makes the nodes drop, one after another, what a reachable node also has.
func (n *simNode) shed(e Shed) {
	if len(e.Nodes) == 0 || n.s.stores == nil || n.s.mutation == keepCopies {
		n.later(time.Millisecond, func() {
			if n.coordinator != nil {
				n.coordinator.HasShed()
			}
		})
		return
	}
	s, x := n.s, n.s.nodes[e.Nodes[0]]
	e.Nodes = e.Nodes[1:]
	n.later(s.upTo(100*time.Millisecond), func() {
		defer n.shed(e)
		if !x.up || !s.talks(n.id, x.id) {
			return
		}
		s.stores.sheds++
		x.hasShed = true
		for c := range x.disk.blocks {
			isInput := slices.Contains(s.life.closure, c)
			elsewhere := func(id peer.ID) bool { return id != x.id && s.nodes[id].holds(c, !isInput) }
			if s.stores.sizes[c] > 0 && (e.Inputs || !isInput) && slices.ContainsFunc(x.holders(c), elsewhere) {
				delete(x.disk.blocks, c)
			}
		}
	})
}

// newSpaceScenario returns a job that needs from a tenth to one and a half times the space of its nodes.
func newSpaceScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 23))
	c := scenario{
		seed: seed, class: "small stores", whole: true, size: 1 + rng.IntN(5), m: simManifest(8+rng.IntN(24), rng.IntN(2)*(6+rng.IntN(10)), false),
		taskTime: time.Duration(50+rng.IntN(500)) * time.Millisecond, loss: 0.02, repeat: 0.02, delay: 5 * time.Millisecond, limit: 5 * time.Minute,
		stores: &stores{results: map[protocol.Key]int64{}, sizes: map[protocol.CID]int64{}, lost: -1},
	}
	var capacity int64
	for range c.size {
		c.stores.capacities = append(c.stores.capacities, (24+rng.Int64N(100))<<20)
		capacity += c.stores.capacities[len(c.stores.capacities)-1]
	}
	c.m.Bytes = 1 + rng.Int64N(slices.Min(c.stores.capacities)/2)
	mean := capacity * int64(10+rng.IntN(140)) / 100 / int64(c.m.Tasks())
	for stage := range DataStage(c.m) + 1 {
		for i := range c.m.Stages[stage].Tasks {
			c.stores.results[protocol.Key{Stage: stage, Index: i}] = mean/2 + rng.Int64N(mean)
		}
	}
	switch fault := rng.IntN(6); {
	case fault < 4:
		c.faults = []func(*sim){[]func(*sim){restarts, hangs, partition, loseBlocks}[fault]}
	case fault == 4 && c.size > 2:
		c.stores.lost, c.faults = rng.IntN(c.size), []func(*sim){loseStore}
	}
	for i, fault := range c.faults {
		c.faults[i] = afterCommit(fault)
	}
	return c
}

// afterCommit puts off a fault until the job has been committed.
func afterCommit(fault func(*sim)) func(*sim) {
	return func(s *sim) {
		if s.healed(time.Second); s.life.given {
			fault(s)
			return
		}
		s.after(100*time.Millisecond, func() { afterCommit(fault)(s) })
	}
}

// loseStore removes a node for good, unless it has the only copy of the job or its input.
func loseStore(s *sim) {
	at, n := s.upTo(s.span()), s.nodes[s.ids[s.stores.lost]]
	s.healed(at)
	s.after(at, func() {
		onlyHere := func(c protocol.CID) bool { return slices.Equal(n.holders(c), []peer.ID{n.id}) }
		if s.life.copies > 1 && !slices.ContainsFunc(s.life.closure, onlyHere) {
			s.crash(n, true, 0)
		}
	})
}

// fits reports whether one copy of everything fits on the nodes that last. A result is not divided, so each
// node may have to leave unused what is too little for the largest.
func (st *stores) fits(inputs int64) bool {
	needed, largest := inputs, int64(0)
	for _, size := range st.results {
		needed += size
		largest = max(largest, size)
	}
	for i, capacity := range st.capacities {
		if i != st.lost {
			needed -= max(0, min(capacity-largest, budget.Balance{Free: capacity}.Room(protocol.SpaceWrite)))
		}
	}
	return needed <= 0
}

// attemptSpace runs a job on small stores. It must end, succeed if it fits, and otherwise free its space.
func attemptSpace(c scenario) (*sim, *protocol.Fact, error) {
	s := newSim(c)
	s.schedule()
	if err := s.pass(func() bool { return s.life.given && s.now.After(s.lastFault) && s.over() }, s.limit); err != nil {
		return s, nil, err
	}
	end := s.derive(s.union()).Ended()
	switch {
	case end.Kind == protocol.Final:
		return s, end, s.check()
	case s.stores.fits(s.m.Bytes):
		return s, end, fmt.Errorf("R24: the job fits, but failed: %s", end.Text)
	case !end.Freed || !strings.HasPrefix(end.Text, "not enough space"):
		return s, end, fmt.Errorf("R24: the job failed without freeing its space: %s", end.Text)
	}
	return s, end, nil
}

// TestSimulationSmallStores checks rule R24.
func TestSimulationSmallStores(t *testing.T) {
	t.Parallel()
	var plain, rescued, failed atomic.Int64
	one := eachSeed(t, replay.Seeds()/2, newSpaceScenario, func(c scenario) error {
		s, end, err := attemptSpace(c)
		switch {
		case end == nil:
		case end.Kind != protocol.Final:
			failed.Add(1)
		case s.stores.sheds > 0:
			rescued.Add(1)
		default:
			plain.Add(1)
		}
		return err
	})
	t.Logf("%d jobs had room, %d succeeded by shedding copies, and %d failed", plain.Load(), rescued.Load(), failed.Load())
	if !one && min(plain.Load(), rescued.Load(), failed.Load()) == 0 {
		t.Error("want some of each")
	}
}

// TestCheckersCatchKeptCopies lets copies fill the stores. Some job that fits must then fail.
func TestCheckersCatchKeptCopies(t *testing.T) {
	t.Parallel()
	for seed := range seedsFor(keepCopies, 100) {
		c := newSpaceScenario(seed)
		c.mutation = keepCopies
		if _, _, err := attemptSpace(c); err != nil && Names(err, "R24") {
			return
		}
	}
	t.Fatal("no checker objects")
}
