package scheduler

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

// startEarly starts the job on its submitter, which commits it after a delay unless it has succeeded.
func (n *simNode) startEarly(delay time.Duration) {
	n.s.m.Submitter = n.id
	n.know()
	n.coordinator.SetSources([]peer.ID{n.id})
	n.state(protocol.Fact{Kind: protocol.Started})
	n.perform(n.coordinator.Begin(n.now()))
	n.later(delay, n.keepCustody)
}

// keepCustody commits the job as soon as it needs its inputs.
func (n *simNode) keepCustody() {
	switch {
	case n.plan == nil:
	case n.plan.InputUse().NeedCopies():
		n.submit()
	case n.plan.InputUse() == InputsSpare:
		n.later(100*time.Millisecond, n.keepCustody)
	}
}

const anyoneOffers mutation = "any coordinator runs an uncommitted job (R23)"

// checkAward checks R23 when a node awards tasks.
func (n *simNode) checkAward(a *protocol.Award) {
	if l := n.s.life; l != nil && len(a.Tasks) > 0 && n != l.submitter && n.plan.Ledger.Fact(protocol.Committed) == nil {
		n.s.seen.object("R23: node %s awards tasks of a job that only its submitter may run", n.id)
	}
}

// earlyLives lists the scenario classes of early jobs.
var earlyLives = []class{
	{"quiet submission", func(c *scenario, rng *rand.Rand) { c.loss, c.repeat, c.ordered = 0, 0, true }},
	{"the submitter dies", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){submitterDiesLater} }},
	{"the submitter restarts", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){submitterRestarts} }},
	{"holders and submitter die", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){holdersRestart, submitterDiesLater} }},
	{"the submitter hangs", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){submitterHangs} }},
	{"the job ends first", func(c *scenario, rng *rand.Rand) { c.commitsLate = true }},
	{"a partition", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){partition} }},
	{"results are lost", func(c *scenario, rng *rand.Rand) { c.loseParts, c.faults = 1, []func(*sim){loseBlocks} }},
}

func newEarlyScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 17))
	c := scenario{
		seed: seed, whole: true, size: 4 + rng.IntN(6), taskTime: time.Duration(50+rng.IntN(1500)) * time.Millisecond,
		m: simManifest(1+rng.IntN(40), rng.IntN(3), false), loss: 0.03, repeat: 0.03,
		delay: time.Duration(1+rng.IntN(20)) * time.Millisecond, limit: 2 * time.Minute, inline: rng.IntN(4) == 0,
	}
	c.m.Early = true
	kind := earlyLives[seed%uint64(len(earlyLives))]
	c.class = kind.name
	kind.set(&c, rng)
	return c
}

// submitterDiesLater kills the submitter for good, before or after the commit.
func submitterDiesLater(s *sim) {
	at := s.upTo(s.span() + 2*time.Second)
	s.healed(at)
	s.after(at, func() {
		if s.life.maySpare() {
			s.crash(s.life.submitter, true, 0)
		}
	})
}

// submitterRestarts restarts the submitter with its disk, after which it commits the job at once.
func submitterRestarts(s *sim) {
	at, back := s.upTo(s.span()), time.Millisecond+s.upTo(4*time.Second)
	s.healed(at + back + time.Second)
	s.after(at, func() { s.crash(s.life.submitter, false, back) })
	s.after(at+back+time.Millisecond, s.life.submitter.keepCustody)
}

func submitterHangs(s *sim) {
	at, lasts := s.upTo(s.span()), s.upTo(4*time.Second)
	s.healed(at + lasts)
	s.after(at, func() { s.life.submitter.hangs = s.now.Add(lasts) })
}

// attemptEarly runs an early job. It must be final with the right result, unless its submitter is lost
// before the commit has returned. In that case, a coordinator must say so.
func attemptEarly(c scenario) (*sim, error) {
	s := newSim(c)
	l := s.life
	if c.mutation == anyoneOffers {
		for _, id := range s.ids {
			s.nodes[id].every(10*time.Millisecond, s.nodes[id].usurp)
		}
	}
	s.schedule()
	abandoned := func() bool { return !l.submitter.up && !l.given && s.now.After(s.lastFault.Add(30*time.Second)) }
	if err := s.pass(func() bool { return s.now.After(s.lastFault) && s.over() || abandoned() }, s.limit); err != nil {
		return s, err
	}
	if s.over() {
		if err := s.checkReplicas(); err != nil {
			return s, err
		}
		return s, s.check()
	}
	known := slices.DeleteFunc(s.live(), func(id peer.ID) bool { return s.nodes[id].plan == nil })
	if len(known) > 0 && !slices.ContainsFunc(known, func(id peer.ID) bool { return s.nodes[id].coordinator.Waiting() != "" }) {
		return s, fmt.Errorf("no coordinator says that the job has lost its submitter: %s", s.describe())
	}
	return s, nil
}

// usurp makes a node's coordinator believe that it is the submitter.
func (n *simNode) usurp() {
	if n.plan != nil && n.plan.Manifest == n.s.m {
		m := *n.s.m
		m.Submitter, n.plan.Manifest = n.id, &m
	}
}

// TestSimulationEarly runs jobs that start before their commit.
func TestSimulationEarly(t *testing.T) {
	t.Parallel()
	var committed, uncommitted, abandoned atomic.Int64
	one := eachSeed(t, max(20, replay.Seeds()/2), newEarlyScenario, func(c scenario) error {
		s, err := attemptEarly(c)
		switch {
		case !s.over():
			abandoned.Add(1)
		case s.life.committed.IsZero():
			uncommitted.Add(1)
		default:
			committed.Add(1)
		}
		return err
	})
	if !one && min(committed.Load(), uncommitted.Load(), abandoned.Load()) == 0 {
		t.Errorf("%d jobs ended with a commit, %d without one, and %d lost their submitter; want some of each",
			committed.Load(), uncommitted.Load(), abandoned.Load())
	}
}

// TestCheckersCatchEarlyMutation lets every coordinator run an uncommitted job. Some seed must violate R23.
func TestCheckersCatchEarlyMutation(t *testing.T) {
	t.Parallel()
	for seed := range seedsFor(anyoneOffers, 100) {
		c := newEarlyScenario(seed)
		c.mutation = anyoneOffers
		if _, err := attemptEarly(c); err != nil && Names(err, "R23") {
			return
		}
	}
	t.Fatal("no checker objects")
}
