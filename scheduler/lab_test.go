package scheduler

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

const (
	endsWithoutVerdicts mutation = "the lowest root wins, and a failure is permanent (R25)"
	holdersKeepQuiet    mutation = "a success does not void a failure (R25)"
	secondRunsHide      mutation = "a second run of a task is not exchanged (R25)"
	neverReopen         mutation = "a job is never reopened (R25)"
	workersKeepQuiet    mutation = "a worker does not object to the end of its job (R25)"
	failuresStay        mutation = "a live run voids no failure (R25)"
	firstRanksKeepQuiet mutation = "a first rank voids no failure (R25)"
	portablesRankAlike  mutation = "a portable worker's success is as good as any (R25)"
	copiesRankAlike     mutation = "the number of copies does not decide between roots (R25)"
	rivalsGoOn          mutation = "a second run is not stopped (R26)"
	latestRunWins       mutation = "the latest run goes on (R26)"
	sleepKeepsRank      mutation = "a run that has slept keeps its generation (R26)"
	allStationary       mutation = "a portable node speaks for the mesh (R27)"
	noGraceAtStart      mutation = "a node that has just started speaks for the mesh (R27)"
)

func (n *simNode) mutateFact(f *protocol.Fact) {
	switch n.s.mutation {
	case endsWithoutVerdicts:
		f.Verdict = nil
	case failuresStay:
		f.Voids = nil
	case copiesRankAlike:
		f.Copies = min(f.Copies, 1)
	case noFingerprints:
		f.Output = 0
	}
}

func (n *simNode) mutateClaims(claims []protocol.Claim) {
	if n.s.mutation != latestRunWins {
		return
	}
	for i := range claims {
		generations := slices.Clone(claims[i].Generations)
		for j, g := range generations {
			generations[j] = -g
		}
		claims[i].Generations = generations
	}
}

func commandsManifest(tasks int) *protocol.Manifest {
	m := simManifest(tasks, 0, false)
	m.Mode = protocol.Provenance
	m.Stages[0].Steps[0].Errands = true
	return m
}

func scriptManifest(tasks int) *protocol.Manifest {
	m := commandsManifest(tasks)
	m.Policy = protocol.Policy{Script: true, WaitForNode: true}
	return m
}

// bindOnce makes a job's tasks start at most once, on the first boots of the scenario's nodes.
func bindOnce(c *scenario) {
	c.m.Policy.Once = true
	for i := range c.size {
		c.m.Chosen = append(c.m.Chosen, protocol.Chosen{ID: simID(i), Boot: 1, Slots: 2})
	}
}

func scheduledScript(c *scenario, rng *rand.Rand) {
	var starts []int64
	for run := range 2 + rng.IntN(2) {
		starts = append(starts, 1e9+int64(10+150*run))
	}
	c.m, c.taskTime = scriptManifest(len(starts)), c.taskTime/2
	c.m.Policy.NoBackups, c.m.Policy.AtOnce = true, 1
	c.m.Schedule = protocol.NewSchedule("@every 150s", starts, keptRuns)
}

// addRanks makes a job's scripts run on several nodes. The mesh grows, so that two sides can often
// have an attempt each.
func addRanks(c *scenario, rng *rand.Rand) {
	c.m.Ranks.Nodes = []int{2, 2, 3}[rng.IntN(3)]
	if c.lab.stationary == c.size {
		c.lab.stationary += c.m.Ranks.Nodes - 1
	}
	c.size += c.m.Ranks.Nodes - 1
}

// labJobs lists every kind of job without ranks.
var labJobs = []class{
	{"script", func(c *scenario, _ *rand.Rand) { c.m = scriptManifest(1) }},
	{"array", func(c *scenario, rng *rand.Rand) {
		c.m, c.taskTime = scriptManifest(2+rng.IntN(3*c.size)), c.taskTime/2
	}},
	{"commands", func(c *scenario, rng *rand.Rand) {
		c.m, c.taskTime = commandsManifest(1+rng.IntN(8*c.size)), c.taskTime/4
	}},
	{"schedule", scheduledScript},
	{"once", func(c *scenario, rng *rand.Rand) {
		c.m = commandsManifest(1 + rng.IntN(2*c.size))
		bindOnce(c)
	}},
	{"shell", func(c *scenario, _ *rand.Rand) {
		c.m, c.taskTime = scriptManifest(1), 30*time.Minute
		c.m.Access.Shell = true
		bindOnce(c)
	}},
	{"items", func(c *scenario, rng *rand.Rand) {
		c.m, c.taskTime = simManifest(1+rng.IntN(4*c.size), 0, false), c.taskTime/3
		c.m.Mode, c.m.Items = protocol.Provenance, 100
		c.lab.offline = min(c.lab.offline, exits) // a failure of the whole job is firm
	}},
	{"dataflow", func(c *scenario, rng *rand.Rand) {
		c.m, c.taskTime = simManifest(1+rng.IntN(12), rng.IntN(3), false), c.taskTime/8
	}},
	{"service", func(c *scenario, rng *rand.Rand) {
		replicas := 1 + rng.IntN(2)
		c.m = serviceManifest(protocol.Service{Min: replicas, Max: replicas})
		c.service = &simService{slots: 2, load: 2 * time.Second}
	}},
}

// labJobsWithRanks has its own seeds, so that those of labJobs in shownBy keep their scenarios.
var labJobsWithRanks = []class{
	{"ranks", func(c *scenario, rng *rand.Rand) {
		c.m = scriptManifest(1)
		addRanks(c, rng)
	}},
	{"array with ranks", func(c *scenario, rng *rand.Rand) {
		c.m, c.taskTime = scriptManifest(2+rng.IntN(c.size)), c.taskTime/2
		addRanks(c, rng)
	}},
	{"schedule with ranks", func(c *scenario, rng *rand.Rand) {
		scheduledScript(c, rng)
		addRanks(c, rng)
	}},
}

func newLab(stationary int) *simLab {
	return &simLab{
		stationary: stationary, detection: 4 * time.Second,
		made: map[protocol.CID]*labRun{}, inputs: map[protocol.CID][]protocol.Input{}, successes: map[protocol.Key]time.Time{},
		apart: map[peer.ID]time.Time{}, lonely: map[peer.ID]bool{}, arrived: map[peer.ID]time.Time{},
	}
}

func labScenario(seed uint64) scenario { return labScenarioOf(labJobs, seed) }

func labScenarioWithRanks(seed uint64) scenario { return labScenarioOf(labJobsWithRanks, seed) }

// labScenarioOf returns a job in a small mesh whose nodes come and go. In half of them no node is portable,
// which leaves most to the merge.
func labScenarioOf(jobs []class, seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 29))
	c := scenario{
		seed: seed, size: 2 + rng.IntN(4), taskTime: time.Duration(60+rng.IntN(300)) * time.Second,
		inline: rng.IntN(2) == 0, bytes: 1, skew: rng.IntN(4) == 0, keepDisks: true, limit: time.Hour,
		loss: 0.02, repeat: 0.02, delay: time.Duration(1+rng.IntN(30)) * time.Millisecond,
		faults: []func(*sim){journeys},
	}
	c.lab = newLab(c.size)
	if rng.IntN(2) == 0 {
		c.lab.stationary = rng.IntN(c.size)
	}
	c.lab.detection = time.Duration(1+rng.IntN(6)) * time.Second
	c.lab.offline = []runOutcome{exits, exits, hostFails, succeeds}[rng.IntN(4)]
	c.lab.flaky = []float64{0, 0.3}[rng.IntN(2)]

	job := jobs[seed%uint64(len(jobs))]
	c.class = job.name
	job.set(&c, rng)
	if rng.IntN(20) == 0 {
		c.faults = append(c.faults, cancel)
	}
	return c
}

// journeys takes nodes away, alone or together. Some stay away for so long that a majority of portable nodes goes
// on, and sometimes a user takes the job over.
func journeys(s *sim) {
	for trip := range 1 + s.rng.IntN(4) {
		begins, lasts := s.upTo(200*time.Second), 2*time.Second+s.upTo(240*time.Second)
		if s.rng.IntN(15) == 0 || s.m.Access.Shell && s.rng.IntN(3) == 0 {
			lasts += shellTimeout
		}
		nodes := []*simNode{s.anyNode()}
		for s.rng.IntN(3) == 0 {
			nodes = append(nodes, s.anyNode())
		}
		if ranks := s.m.Ranks.Nodes; ranks > 0 && s.rng.IntN(3) > 0 { // enough for an attempt of their own
			nodes = nil
			for _, i := range s.rng.Perm(s.size)[:ranks] {
				nodes = append(nodes, s.nodes[s.ids[i]])
			}
		}
		s.healed(begins + lasts + time.Second)
		s.after(begins, func() { s.travel(1+trip, lasts, nodes...) })
		if s.rng.IntN(2) == 0 {
			s.after(begins+s.upTo(lasts), func() { s.takeOver(nodes[0]) })
		}
	}
}

func (s *sim) takeOver(n *simNode) {
	if n.up && !n.hung() && n.plan != nil && !n.ended {
		n.perform(n.coordinator.TakeOver(n.now()))
	}
}

// runLab runs a lab's scenario until all nodes have met and have had time to agree, and returns the first violation.
func (s *sim) runLab() (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v\n%s", r, debug.Stack())
		}
	}()
	s.schedule()
	s.lab.watch(s)
	for s.seen.broken == nil && s.now.Before(s.lastFault.Add(mergeTime)) {
		s.elapse(time.Second)
	}
	if want := s.m.Service.Min; s.service != nil && !s.seen.cancelled {
		return cmp.Or(s.seen.broken, s.awaitReplicas(want))
	}

	isOpen := func(id peer.ID) bool { return s.nodes[id].plan != nil && !s.nodes[id].ended }
	for calm := 0; s.seen.broken == nil && calm < 40; calm++ {
		if s.now.After(s.lastFault.Add(s.limit)) {
			return fmt.Errorf("L1: no end within %s of the last fault: %s", s.limit, s.describe())
		}
		if slices.ContainsFunc(s.ids, isOpen) {
			calm = 0
		}
		s.elapse(time.Second)
	}
	if s.seen.broken != nil {
		return s.seen.broken
	}
	if end := s.derive(s.union()).Ended(); s.m.Mode == protocol.Strict && end.Kind == protocol.Final && end.Root != sequentialRoot(s.m) {
		return fmt.Errorf("I1: the root is %s, a sequential run gives %s", end.Root, sequentialRoot(s.m))
	}
	return cmp.Or(s.checkLedgers(), s.checkJoin(), s.lab.checkMerge(s), s.checkSeats())
}

// awaitReplicas checks that a service returns to its size.
func (s *sim) awaitReplicas(want int) error {
	s.elapse(time.Minute)
	if s.service.exitsAfter != nil && len(s.service.live()) == want+1 { // one is moving to a node that is no longer suspect
		s.elapse(s.service.load + 2*settledAfter)
	}
	if live, ready := len(s.service.live()), len(s.service.ready()); live != want || ready != want {
		s.seen.object("L1: there are %d replicas, of which %d are ready, instead of %d:%s", live, ready, want, s.describe())
	}
	return s.seen.broken
}

// TestSimulationMergesSides runs every kind of job while nodes sleep, travel and start without a network.
func TestSimulationMergesSides(t *testing.T) {
	t.Parallel()
	runLabs(t, max(2*uint64(len(labJobs)), replay.Seeds()), labScenario)
}

func TestSimulationMergesRanks(t *testing.T) {
	t.Parallel()
	runLabs(t, max(3*uint64(len(labJobsWithRanks)), replay.Seeds()), labScenarioWithRanks)
}

func runLabs(t *testing.T, seeds uint64, scenarioOf func(seed uint64) scenario) {
	var reopened atomic.Int64
	one := eachSeed(t, seeds, scenarioOf, func(c scenario) error {
		s := newSim(c)
		err := s.runLab()
		reopened.Add(int64(s.lab.reopened))
		return err
	})
	if !one && reopened.Load() == 0 {
		t.Error("no job was reopened: the scenarios test nothing")
	}
}

// A node runs a command again if its receipt was late, or if it steals the command from the other side's queue.
func TestSecondRunOnANodeVoidsItsFailure(t *testing.T) {
	t.Parallel()
	c := scenario{seed: 1, m: commandsManifest(2), size: 1, lab: newLab(1), taskTime: 1000 * time.Hour, bytes: 1, delay: time.Millisecond}
	c.lab.flaky = 1
	s := newSim(c)
	s.elapse(time.Second)
	n, first := s.node(0), s.lab.runs[0]
	first.finish()
	s.elapse(time.Second)
	if !n.plan.isDone(first.task) || s.lab.reopened > 0 {
		t.Fatalf("the first run has not failed:%s", s.describe())
	}

	s.lab.flaky = 0
	again := &protocol.Award{Job: s.job, Tasks: []protocol.Awarded{{Task: first.task, Inputs: []protocol.Input{{CID: simSplits}}}}}
	n.deliver(n.id, again)
	s.elapse(time.Second)
	s.wantRunners(t, "after the second award", 0, 0)
	if n.plan.isDone(first.task) || s.lab.reopened != 1 {
		t.Errorf("the failure counts while the second run goes on; the job has reopened %d times", s.lab.reopened)
	}
}
