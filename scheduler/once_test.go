package scheduler

import (
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

// onceScenario returns a seed's scenario with a job whose tasks start at most once.
func onceScenario(seed uint64) scenario {
	c := newScenario(seed)
	c.m.Policy.Once = true
	for i := range c.size {
		c.m.Chosen = append(c.m.Chosen, protocol.Chosen{ID: peer.ID(fmt.Sprintf("\x00\x02%02d", i)), Boot: 1, Slots: 2})
	}
	c.stuck = 0 // a stuck task that must not run again would last until the job's deadline
	c.limit += time.Minute + onceTimeout + partitionWait
	return c
}

// TestSimulationOnce runs an at-most-once job under all faults. No task may start twice, and the
// job must end.
func TestSimulationOnce(t *testing.T) {
	t.Parallel()
	var played, finals, lost atomic.Int64
	one := eachSeed(t, replay.Seeds()/3, onceScenario, func(c scenario) error {
		played.Add(1)
		s := newSim(c)
		if err := s.run(); err != nil {
			return err
		}
		receipts, facts := s.union()
		switch end := s.derive(receipts, facts).Ended(); end.Kind {
		case protocol.Final:
			finals.Add(1)
		case protocol.Failed:
			lost.Add(1)
		}
		return nil
	})
	n := played.Load() // -for may have stopped early
	if !one && n >= 200 && (finals.Load() < n/5 || lost.Load() < n/20) {
		t.Errorf("of %d jobs %d are final, and of %d something was lost: the scenarios test one of the two only", n, finals.Load(), lost.Load())
	}
	t.Logf("%d final, %d with something lost", finals.Load(), lost.Load())
}

// TestOnceEndsInRareCases replays two seeds. In the first, a task has read a result that no longer
// counts. In the second, only the current coordinator does not know that the job has ended.
func TestOnceEndsInRareCases(t *testing.T) {
	for _, seed := range []uint64{5243, 5741} {
		if err := attempt(onceScenario(seed)); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// TestOnceCheckerCatchesMutations breaks the rules that only the chosen node starts a task, and
// that it remembers doing so. The checker must detect both.
func TestOnceCheckerCatchesMutations(t *testing.T) {
	for _, m := range []mutation{anyoneBegins, forgetBegun} {
		t.Run(string(m), func(t *testing.T) {
			for seed := uint64(1); seed <= 400; seed++ {
				c := onceScenario(seed)
				c.mutation = m
				if err := attempt(c); err != nil && strings.Contains(err.Error(), "begins at most once") {
					t.Logf("seed %d (%s): %.200s", seed, c.class, err)
					return
				}
			}
			t.Fatal("no checker objects")
		})
	}
}

// TestChosen checks that tasks are spread in proportion to slots, and that the choice depends only
// on the job, the task and the eligible nodes.
func TestChosen(t *testing.T) {
	m := &protocol.Manifest{Policy: protocol.Policy{Once: true}, Stages: []protocol.Stage{{Tasks: 2000, Steps: []protocol.Program{{}}}, {Tasks: 1}}}
	for i := range 4 {
		m.Chosen = append(m.Chosen, protocol.Chosen{ID: peer.ID(fmt.Sprint("node", i)), Boot: uint64(i) + 1, Slots: 1 << i})
	}
	job := protocol.NewCID(protocol.CodecRaw, []byte("job"))
	got := map[peer.ID]int{}
	for i := range 2000 {
		k := protocol.Key{Index: i}
		c := ChosenFor(job, m, k)
		got[c.ID]++
		backwards := *m
		backwards.Chosen = []protocol.Chosen{m.Chosen[3], m.Chosen[1], m.Chosen[0], m.Chosen[2]}
		if ChosenFor(job, &backwards, k) != c {
			t.Fatalf("the choice for %s depends on an order", k)
		}
		for _, other := range m.Chosen {
			if may := MayBegin(job, m, k, other.ID, other.Boot); may != (other.ID == c.ID) {
				t.Fatalf("%s may begin %s: %v", other.ID, k, may)
			}
		}
		if MayBegin(job, m, k, c.ID, c.Boot+1) {
			t.Fatalf("a restarted node may start %s", k)
		}
	}
	for _, c := range m.Chosen {
		want := 2000 * float64(c.Slots) / 15
		if math.Abs(float64(got[c.ID])-want) > 4*math.Sqrt(want) {
			t.Errorf("%s with %d slots has %d of 2,000 tasks, not about %.0f", c.ID, c.Slots, got[c.ID], want)
		}
	}
	if !MayBegin(job, m, protocol.Key{Stage: 1}, "anybody", 7) {
		t.Error("a concat task is restricted to one node")
	}
}
