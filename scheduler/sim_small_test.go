package scheduler

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

// simFunc is the program of a simulated call.
var simFunc = protocol.Program{Kind: protocol.Func, Func: "f"}

// asCall turns a job of one task into a call, which is offered to one node first.
func asCall(c scenario) scenario {
	c.m.Stages = Stages(Chain{Table: simSplits, Splits: 1, Map: simFunc})
	return c
}

func (s *sim) isCall() bool { return isPlainCall(s.m) }

// commitInRound commits a small job that has just been submitted to this node.
func (n *simNode) commitInRound(answer func(Reply)) {
	s := n.s
	round := NewCommitRound(s.job, s.m.Copies, n.id, n.view)
	ranks := Rank(string(s.job), n.view)
	round.Doubt(ranks[:max(0, slices.Index(ranks, n.id))])
	s.life.commitBegins(n)

	var facts []protocol.Signed
	if n.plan != nil {
		facts = n.plan.Ledger.Stated(protocol.Committed)
	}
	isRepeated := len(facts) > 0
	if !isRepeated {
		fact := protocol.Fact{Job: s.job, Kind: protocol.Committed, By: n.id, At: n.now(), Copies: round.Copies()}
		facts = []protocol.Signed{{Body: protocol.Encode(fact)}}
	}

	began := s.now
	store := func(x *simNode, _ Ask, answer func(Reply)) {
		s.step()
		if x.know(); x.plan == nil {
			answer(Reply{Refused: "expired"})
			return
		}
		for _, c := range append(slices.Clone(s.life.closure), s.job) {
			x.disk.blocks[c] = true
		}
		x.add(nil, facts)
		if s.mutation != commitUnflushed {
			x.flush()
		}
		answer(Reply{})
	}
	n.pursue(round, store, func() {
		s.step()
		s.life.working--
		if round.Failed() != "" || n.lifeOver() {
			answer(Reply{Refused: round.Failed() + " expired?"})
			return
		}
		s.seen.commits(n, round.Copies(), began)
		if !isRepeated && !s.m.Early && n.plan != nil {
			n.perform(n.coordinator.Begin(n.now()))
		}
		answer(Reply{})
	})
}

// joinOf returns the receipt that the node signs together with r, if there is one.
func (n *simNode) joinOf(r *protocol.Receipt) []protocol.SignedReceipt {
	if n.plan == nil || n.s.random { // a lineage needs a result of its own for each task
		return nil
	}
	join, ok := n.plan.JoinOf(r)
	if !ok {
		return nil
	}
	signed := protocol.SignedReceipt{Body: protocol.Encode(join)}
	n.s.seen.ran[string(signed.Body)] = true
	return []protocol.SignedReceipt{signed}
}

// confirm returns the root for the node's acknowledgments.
func (n *simNode) confirm() protocol.CID {
	isUnable := len(n.disk.late) > 0 || n.draining
	if isUnable {
		return ""
	}
	return n.coordinator.Confirm(n.now())
}

// confirmedFinal checks a Final fact that rests on acknowledgments.
func (n *simNode) confirmedFinal(f protocol.Fact) {
	s := n.s
	s.step()
	s.seen.confirmedFinals++
	results, _ := n.plan.Results(n.plan.Joins())
	s.parts[f.Root], s.joins[f.Root] = results[:1], []protocol.CID{f.Root}
	s.seen.finals(n, results, f.Copies)
	s.seen.spotChecked(n, f.Root)
	if want := min(s.m.Copies, len(s.storing(n.view))); f.Copies < want {
		s.seen.object("R5: node %s records the job as final with %d copies, and sees %d storing nodes", n.id, f.Copies, want)
	}
}

// mayReleaseAlone reports whether the node may drop the job's inputs without asking any other.
func (n *simNode) mayReleaseAlone() bool {
	end := n.plan.Ended()
	return end != nil && slices.ContainsFunc(n.disk.receipts, func(signed protocol.SignedReceipt) bool {
		r := *opened[protocol.Receipt](n.s, signed.Body)
		r.Block = signed.Block
		return MayReleaseAlone(n.s.m, end, &r)
	})
}

// flush makes the node's writes so far outlast a power failure.
func (n *simNode) flush() {
	d := n.disk
	n.flushed = &disk{
		receipts: slices.Clone(d.receipts), facts: slices.Clone(d.facts), has: maps.Clone(d.has),
		results: map[protocol.CID]bool{}, blocks: maps.Clone(d.blocks),
	}
}

// losePower crashes a node, which returns without its unflushed writes.
func (s *sim) losePower(n *simNode, back time.Duration) {
	s.crash(n, true, back)
	if n.flushed != nil {
		n.disk = n.flushed
		n.flush()
	}
}

// step records that the commit or the end of a small job has advanced.
func (s *sim) step() { s.seen.steps = append(s.seen.steps, s.now.Sub(s.start)) }

// TestSimulationSmallJobs runs jobs of one task with all kinds of faults.
func TestSimulationSmallJobs(t *testing.T) {
	t.Parallel()
	shrink := func(c scenario) scenario {
		small := simManifest(1, 0, false)
		c.m.Stages = small.Stages
		c.inline = c.inline || c.seed%3 > 0
		if len(c.failing) > 0 {
			c.failing = map[protocol.Key]bool{{}: true}
		}
		return c
	}
	withFaults := func(seed uint64) scenario {
		c := shrink(newScenario(seed))
		if c.class == "all coordinators at once" { // no other node need ever learn of a single task
			c.faults = nil
		}
		return c
	}
	t.Run("faults", func(t *testing.T) {
		eachSeed(t, replay.Seeds(), withFaults, func(c scenario) error { return newSim(c).run() })
	})
	t.Run("calls", func(t *testing.T) {
		eachSeed(t, replay.Seeds(), func(seed uint64) scenario { return asCall(withFaults(seed)) },
			func(c scenario) error { return newSim(c).run() })
	})
	t.Run("lifetimes", func(t *testing.T) {
		eachSeed(t, replay.Seeds()/3, func(seed uint64) scenario { return shrink(newLifeScenario(seed)) },
			func(c scenario) error { return newSim(c).runLife() })
	})
}

const commitUnflushed mutation = "a node confirms a small job before it has flushed it (R1)"

// outage is how long the nodes in smallJobFaults are away, unless they never return.
const outage = 4 * time.Second

// smallJobFaults lists what can happen to some nodes at once.
var smallJobFaults = map[string]func(s *sim, nodes []*simNode){
	"killed": func(s *sim, nodes []*simNode) {
		for _, n := range nodes {
			s.crash(n, true, 0)
		}
	},
	"without power": func(s *sim, nodes []*simNode) {
		for _, n := range nodes {
			s.losePower(n, outage)
		}
	},
	"frozen": func(s *sim, nodes []*simNode) {
		for _, n := range nodes {
			n.hangs = s.now.Add(outage)
		}
	},
	"cut off": func(s *sim, nodes []*simNode) {
		for _, n := range nodes {
			s.net.side[n.id] = 1
		}
		s.after(outage, func() { clear(s.net.side) })
	},
}

// quietSmallJob returns the scenario of one task on five nodes, whose messages all arrive.
func quietSmallJob(seed uint64) scenario {
	return scenario{
		seed: seed, class: "small job", whole: true, size: 5, m: simManifest(1, 0, false), inline: true,
		taskTime: 20 * time.Millisecond, delay: 5 * time.Millisecond, limit: time.Minute,
	}
}

// stepsOf returns the times of all steps in a scenario without faults.
func stepsOf(t *testing.T, c scenario) []time.Duration {
	t.Helper()
	s := newSim(c)
	if err := s.pass(func() bool { return s.now.Sub(s.start) > time.Second }, s.limit); err != nil {
		t.Fatal(err)
	}
	if s.seen.confirmedFinals != 1 || s.seen.starts != 1 {
		t.Fatalf("%d runs and %d confirmed ends, want one of each", s.seen.starts, s.seen.confirmedFinals)
	}
	return slices.Compact(s.seen.steps)
}

// strike runs a scenario in which a fault hits some nodes just after a time. If the submitter has not been told of the
// commit by the end of the outage, another node submits the same job, as the next submitter of its key does.
func strike(c scenario, at time.Duration, fault func(*sim, []*simNode), victims ...int) error {
	s := newSim(c)
	s.healed(at + outage + time.Second)
	s.after(at+1, func() {
		var nodes []*simNode
		for _, i := range victims {
			nodes = append(nodes, s.nodes[s.ids[i]])
		}
		fault(s, nodes)
	})
	s.after(at+outage+time.Second, func() {
		if l := s.life; !l.given {
			l.submitter, l.tries = s.nodes[s.live()[0]], 0
			l.submitter.submit()
		}
	})

	hasEnded := func() bool { return s.now.After(s.lastFault) && s.life.given && s.over() }
	if err := s.pass(hasEnded, s.limit); err != nil {
		return err
	}
	if root := sequentialRoot(s.m); !slices.ContainsFunc(slices.Collect(maps.Values(s.nodes)), func(n *simNode) bool {
		return n.up && n.holds(root, true)
	}) {
		return fmt.Errorf("R5: no live node has the result")
	}
	return s.checkLife()
}

// TestSimulationSmallJobSurvivesEachStep hits every pair of five nodes with every fault, after each step of a small
// job's commit and end.
func TestSimulationSmallJobSurvivesEachStep(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= uint64(max(1, min(3, replay.Seeds()/100))); seed++ {
		t.Run(fmt.Sprint("job ", seed), func(t *testing.T) {
			strikeEachStep(t, func() scenario { return quietSmallJob(seed) })
		})
		t.Run(fmt.Sprint("call ", seed), func(t *testing.T) {
			strikeEachStep(t, func() scenario { return asCall(quietSmallJob(seed)) })
		})
	}
}

func strikeEachStep(t *testing.T, quiet func() scenario) {
	steps := stepsOf(t, quiet())
	t.Logf("it has %d steps", len(steps))
	for name, fault := range smallJobFaults {
		for _, at := range steps {
			for pair := range 25 {
				a, b := pair/5, pair%5
				if a >= b {
					continue
				}
				if err := strike(quiet(), at, fault, a, b); err != nil {
					t.Errorf("nodes %d and %d %s after %s: %v", a, b, name, at, err)
				}
			}
		}
	}
}

// TestSmallJobSurvivesPowerFailure cuts the power of all nodes after each step. Without the flush in the commit, that
// must lose an accepted job.
func TestSmallJobSurvivesPowerFailure(t *testing.T) {
	t.Parallel()
	lostWithoutFlush := 0
	for _, at := range stepsOf(t, quietSmallJob(1)) {
		if err := strike(quietSmallJob(1), at, smallJobFaults["without power"], 0, 1, 2, 3, 4); err != nil {
			t.Errorf("after %s: %v", at, err)
		}
		mutated := quietSmallJob(1)
		mutated.mutation = commitUnflushed
		if strike(mutated, at, smallJobFaults["without power"], 0, 1, 2, 3, 4) != nil {
			lostWithoutFlush++
		}
	}
	if lostWithoutFlush == 0 {
		t.Error("no checker objects to a commit that is not flushed")
	}
}

// TestStoppedJobHasOneEnd stops a job on its first coordinator after each step, and freezes that node. If the receipts
// are on their way, the job becomes final without it. It then resumes, and may fail the job before it reads them. No node
// owes it the Final fact, so only the comparison of ended jobs can make the coordinators agree.
func TestStoppedJobHasOneEnd(t *testing.T) {
	t.Parallel()
	withBothEnds := 0
	for seed := uint64(1); seed <= 3; seed++ {
		for _, at := range stepsOf(t, quietSmallJob(seed)) {
			s := newSim(quietSmallJob(seed))
			s.healed(at + outage)
			s.after(at+1, func() {
				n := s.nodes[Stewards(s.job, 1, s.ids)[0]]
				n.state(protocol.Fact{Kind: protocol.Stopped})
				n.hangs = s.now.Add(outage)
			})
			if err := s.pass(func() bool { return s.now.After(s.lastFault) && s.over() }, s.limit); err != nil {
				t.Errorf("seed %d, stopped after %s: %v", seed, at, err)
			}
			if all := s.derive(s.union()).Ledger; all.Fact(protocol.Failed) != nil && all.Fact(protocol.Final) != nil {
				withBothEnds++
			}
		}
	}
	t.Logf("%d jobs were both failed and final", withBothEnds)
	if withBothEnds == 0 {
		t.Error("the scenario tests nothing")
	}
}
