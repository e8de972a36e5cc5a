package scheduler

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

const (
	acknowledgesUnflushed mutation = "a node confirms results and shows a success before it has flushed them"
	forgetHeirs           mutation = "a node does not hold the jobs that it has left to others (R30)"
	neverPropose          mutation = "a coordinator does not propose its root (R31)"
	noFingerprints        mutation = "different successes are no conflict (R32)"
	minorityGoesOn        mutation = "a node that has lost most others goes on (R33)"
)

// outcomeClasses lists what may happen to a job whose runs all have different results.
var outcomeClasses = []class{
	{"clean stops", func(c *scenario, _ *rand.Rand) { c.faults = []func(*sim){cleanStops} }},
	{"power cuts", func(c *scenario, _ *rand.Rand) { c.faults = []func(*sim){powerCuts} }},
	{"short partition", func(c *scenario, _ *rand.Rand) {
		c.faults = []func(*sim){func(s *sim) { s.split(s.upTo(protocol.Grace - 2*mergeTime)) }}
	}},
	{"long partition", func(c *scenario, _ *rand.Rand) {
		c.outcomes.mayConflict = true
		c.faults = []func(*sim){func(s *sim) { s.split(protocol.Grace + s.upTo(3*protocol.Grace)) }}
	}},
	{"every node coordinates", func(c *scenario, _ *rand.Rand) {
		c.everyone = true
		c.taskTime = time.Second
		c.faults = []func(*sim){lossBurst}
	}},
}

func outcomeScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 31))
	c := scenario{
		seed: seed, size: []int{2, 3, 5}[rng.IntN(3)], taskTime: time.Duration(1+rng.IntN(30)) * time.Second,
		inline: rng.IntN(2) == 0, bytes: 1, keepDisks: true, limit: time.Hour,
		loss: 0.02, repeat: 0.02, delay: time.Duration(1+rng.IntN(30)) * time.Millisecond,
		outcomes: newOutcomes(),
	}
	c.m = []func(int) *protocol.Manifest{scriptManifest, commandsManifest}[rng.IntN(2)](1 + rng.IntN(2)*rng.IntN(3*c.size))
	c.lab = newLab(c.size)
	c.lab.detection = time.Duration(1+rng.IntN(6)) * time.Second

	class := outcomeClasses[seed%uint64(len(outcomeClasses))]
	c.class = class.name
	class.set(&c, rng)
	return c
}

// cleanStops stops all nodes in one order, and starts them in another.
func cleanStops(s *sim) {
	var at time.Duration
	stops := make([]time.Duration, s.size)
	for _, i := range s.rng.Perm(s.size) {
		at += s.upTo(s.taskTime * time.Duration(i+1) / 2)
		stops[i] = at
	}
	for _, i := range s.rng.Perm(s.size) {
		at += time.Second + s.upTo(2*protocol.Grace)
		away := at - stops[i]
		s.after(stops[i], func() { s.outcomes.stopCleanly(s.node(i), away) })
	}
	s.healed(at + time.Second)
}

// powerCuts cuts the power of some nodes while the job runs, and that of all right after its success.
func powerCuts(s *sim) {
	cut := func(n *simNode) {
		away := time.Second + s.upTo(protocol.Grace/2)
		s.healed(away + time.Second)
		s.outcomes.cutPower(n, away)
	}
	for range s.rng.IntN(3) {
		at := s.upTo(s.span())
		s.healed(at)
		s.after(at, func() { cut(s.anyNode()) })
	}
	s.outcomes.onSuccess = func() { s.each(up, cut) }
}

// lossBurst drops most one-way messages for a while, so that coordinators learn little of each other's results.
func lossBurst(s *sim) {
	usual := s.loss
	s.loss = 0.7
	s.healed(mergeTime)
	s.after(mergeTime, func() { s.loss = usual })
}

// split divides the nodes into two sides for some time, while the job runs.
func (s *sim) split(lasts time.Duration) {
	begins := s.upTo(s.span())
	s.healed(begins + lasts)
	s.after(begins, func() {
		for _, i := range s.rng.Perm(s.size)[:1+s.rng.IntN(s.size-1)] {
			s.net.side[s.ids[i]] = 1
		}
	})
	s.after(begins+lasts, func() { clear(s.net.side) })
}

// runOutcomes runs a scenario of outcomeScenario, and returns the first violation.
func (s *sim) runOutcomes() error {
	s.each(up, (*simNode).flush) // the commit
	if err := s.runLab(); err != nil {
		return err
	}
	if len(s.outcomes.shown) < 2 {
		return nil
	}
	if !s.outcomes.mayConflict {
		return fmt.Errorf("I25: the job has %d successes, although no sides were apart for long", len(s.outcomes.shown))
	}
	return cmp.Or(s.checkConflict(), s.checkChoice())
}

// checkConflict checks I24 for a job with several successes: every coordinator shows them as a conflict.
// Clients ask the coordinators.
func (s *sim) checkConflict() (err error) {
	s.each(coordinates, func(n *simNode) {
		if st := n.plan.State(); st.Cause != protocol.CauseConflict {
			err = fmt.Errorf("I24: node %d shows %s %s, although the job has several successes", n.index, st.State, st.Root)
		}
	})
	return err
}

// checkChoice chooses a success on the first coordinator, and checks that every coordinator then shows it.
func (s *sim) checkChoice() (err error) {
	first := s.nodes[Stewards(s.job, 1, s.ids)[0]]
	contest := first.plan.State().Contest
	if contest.IsZero() {
		return fmt.Errorf("I24: node %d has nothing to choose from", first.index)
	}
	winner := contest.Successes[s.rng.IntN(len(contest.Successes))]
	s.outcomes.hasChosen = true
	first.state(protocol.Fact{Kind: protocol.Resolved, Choice: new(contest.Choose(winner))})
	s.elapse(mergeTime)

	s.each(coordinates, func(n *simNode) {
		if st := n.plan.State(); st.State != protocol.StateFinal || st.Root != winner.Root {
			err = fmt.Errorf("I24: node %d shows %s %s, and not the chosen %s", n.index, st.State, st.Root, winner.Root)
		}
	})
	return err
}

func coordinates(n *simNode) bool { return n.coordinates }

// TestSimulationKeepsSuccesses checks that a success is never replaced, and that only a long partition causes a conflict.
func TestSimulationKeepsSuccesses(t *testing.T) {
	t.Parallel()
	var conflicts atomic.Int64
	one := eachSeed(t, max(4*uint64(len(outcomeClasses)), replay.Seeds()), outcomeScenario, func(c scenario) error {
		err := newSim(c).runOutcomes()
		if len(c.outcomes.shown) > 1 {
			conflicts.Add(1)
		}
		return err
	})
	if !one && conflicts.Load() == 0 {
		t.Error("no job has had a conflict: the scenarios test too little")
	}
}
