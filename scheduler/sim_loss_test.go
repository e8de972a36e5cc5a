package scheduler

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

const (
	lostStillCounts mutation = "a lost result keeps counting"
	keepLowest      mutation = "a full ledger keeps the lowest receipts, even if they cannot count"
)

// omitted holds the kind of fact that a mutation does not record.
var omitted = map[mutation]protocol.FactKind{lostStillCounts: protocol.Lost, forgetDependencies: protocol.Cleared, neverReopen: protocol.Reopened}

// lossClasses lists the scenarios in which results are lost, and each run of a task has a new one.
var lossClasses = []class{
	{"unread results", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){loseUnread, loseBlocks} }},
	{"parts of the result", func(c *scenario, rng *rand.Rand) { c.m, c.loseParts = simGraph(rng), 1+rng.IntN(3) }},
	{"crashes", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){crashes, loseUnread} }},
	{"coordinators in turn", func(c *scenario, rng *rand.Rand) {
		c.size, c.taskTime, c.faults = 6+rng.IntN(3), 2*time.Second, []func(*sim){coordinatorsInTurn, loseAgain(2)}
	}},
	{"holders return", func(c *scenario, rng *rand.Rand) {
		c.keepDisks, c.faults = true, []func(*sim){crashes, partition, hangs}
	}},
	{"full ledgers", func(c *scenario, rng *rand.Rand) {
		c.size, c.m = 1+rng.IntN(2)*rng.IntN(12), simManifest(1+rng.IntN(3), 5, false)
		c.faults = []func(*sim){loseAgain(3 + rng.IntN(2*maxReceiptsPerTask))}
	}},
	{"restarts", func(c *scenario, rng *rand.Rand) {
		c.size, c.m = 1+rng.IntN(2), simManifest(1+rng.IntN(3), 5, false)
		c.faults = []func(*sim){restarts, loseAgain(5)}
	}},
}

func lossScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 11))
	c := scenario{
		seed: seed, size: 3 + rng.IntN(5), taskTime: time.Duration(300+rng.IntN(300)) * time.Millisecond,
		m: simManifest(4+rng.IntN(30), 2+rng.IntN(4), rng.IntN(2) == 0), random: true,
		bytes: 1 << 40, // too large to be copied before it is needed
		loss:  0.05, repeat: 0.05, delay: time.Duration(1+rng.IntN(30)) * time.Millisecond,
	}
	class := lossClasses[seed%uint64(len(lossClasses))]
	c.class = class.name
	class.set(&c, rng)
	c.m.Mode, c.limit = protocol.Provenance, 2*time.Minute+8*c.span()
	return c
}

// loseAgain returns a fault that removes the first task's result several times, each time when the
// next stage is partly done.
func loseAgain(times int) func(*sim) {
	return func(s *sim) {
		left, gone := times, map[protocol.CID]bool{}
		var look func()
		look = func() {
			s.each(up, func(n *simNode) {
				if n.plan == nil || !n.coordinator.Acting() || n.plan.done[1] == 0 || n.plan.done[1] == s.m.Stages[1].Tasks {
					return
				}
				if c, _ := n.plan.Result(protocol.Key{}); !gone[c] {
					left, gone[c] = left-1, true
					s.loseResult(c)
					s.healed(0)
				}
			})
			if left > 0 {
				s.after(10*time.Millisecond, look)
			}
		}
		look()
	}
}

// lineage records how the results of a random scenario came about, and what became of them.
type lineage struct {
	made      map[protocol.CID]Start
	missed    map[protocol.CID]bool // some node found no holder
	delivered map[delivery]map[protocol.CID]bool
}

// delivery identifies the receipts of a task on the same inputs that reached one boot of a node.
type delivery struct {
	run
	starts uint64
	inputs protocol.Digest
}

func newLineage() lineage {
	return lineage{made: map[protocol.CID]Start{}, missed: map[protocol.CID]bool{}, delivered: map[delivery]map[protocol.CID]bool{}}
}

// randomResult returns a result that no other run has.
func (s *sim) randomResult(e Start) protocol.CID {
	c := protocol.NewCID(protocol.CodecRaw, fmt.Append(nil, s.seed, len(s.seen.made)))
	s.seen.made[c] = e
	return c
}

// offered notes a receipt that is offered to a node's ledger while it has the right inputs.
func (j *journal) offered(n *simNode, r *protocol.Receipt) {
	if !n.s.random {
		return
	}
	if inputs, _ := n.plan.InputsDigest(r.Task); inputs == r.Inputs {
		d := delivery{run{r.Task, n.id}, n.starts, inputs}
		if j.delivered[d] == nil {
			j.delivered[d] = map[protocol.CID]bool{}
		}
		j.delivered[d][r.Result] = true
	}
}

// repeated checks I14 when a coordinator awards a task: it has not passed over usable results. One
// is excused, which a full ledger may have dropped while other inputs counted.
func (j *journal) repeated(n *simNode, k protocol.Key) {
	if !n.s.random {
		return
	}
	inputs, _ := n.plan.InputsDigest(k)
	usable := 0
	for c := range j.delivered[delivery{run{k, n.id}, n.starts, inputs}] {
		if !j.missed[c] {
			usable++
		}
	}
	if usable > 1 {
		j.object("I14: node %x awards task %s although it was given %d usable results", n.id[2:], k, usable)
	}
}

// checkLineage checks I15: a final root derives from exactly one run of each task.
func (s *sim) checkLineage() error {
	if !s.random {
		return nil
	}
	for _, f := range s.derive(s.union()).Ledger.facts.job[protocol.Final] {
		used := map[protocol.Key]protocol.CID{}
		for todo := []protocol.CID{f.open.Root}; len(todo) > 0; todo = todo[1:] {
			e := s.seen.made[todo[0]]
			switch c, known := used[e.Task]; {
			case todo[0] == simSplits || c == todo[0]:
				continue
			case known:
				return fmt.Errorf("I15: root %s derives from two runs of task %s", f.open.Root, e.Task)
			}
			used[e.Task] = todo[0]
			for _, in := range e.Inputs {
				todo = append(todo, in.CID)
			}
		}
		if len(used) != s.m.Tasks() {
			return fmt.Errorf("I15: root %s derives from %d of %d tasks", f.open.Root, len(used), s.m.Tasks())
		}
	}
	return nil
}

func TestSimulationLosesRandomResults(t *testing.T) {
	t.Parallel()
	eachSeed(t, max(uint64(len(lossClasses)), replay.Seeds()/3), lossScenario, attempt)
}

func TestCheckersCatchEndlessReruns(t *testing.T) {
	t.Parallel()
	for _, m := range []mutation{lostStillCounts, keepLowest} {
		t.Run(string(m), func(t *testing.T) {
			for seed := range seedsFor(m, 3*uint64(len(lossClasses))) {
				c := lossScenario(seed)
				c.mutation = m
				if err := attempt(c); err != nil && strings.HasPrefix(err.Error(), "I14") {
					t.Logf("seed %d (%s): %.200s", seed, c.class, err)
					return
				}
			}
			t.Fatal("I14 was not violated")
		})
	}
}
