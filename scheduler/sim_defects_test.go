package scheduler

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

// defects makes programs fail and nodes crash, and checks the rules of package failure. Its methods accept nil.
type defects struct {
	calm bool // no message is lost, so each run is one that the coordinator knows of

	broken   map[peer.ID]bool      // nodes on which every program fails at once
	bad      map[protocol.Key]bool // tasks that fail everywhere
	crashing map[protocol.Key]bool // tasks that crash their nodes
	outage   time.Duration         // for which all programs fail from the start

	onStart func(*simNode) // if set, is called at the start of each program

	failures map[protocol.Key][]time.Time
	failedOn map[protocol.Key][]peer.ID
	proved   map[peer.ID]time.Time // when a task that had failed on a node first succeeded elsewhere
	suspects map[run]bool          // the tasks that a node knew to be suspects when it accepted them
	crashes  int
}

// defectClasses lists the kinds of scenario with defects.
var defectClasses = []class{
	{"broken nodes", func(c *scenario, rng *rand.Rand) {
		for _, i := range rng.Perm(c.size)[:1+rng.IntN(min(3, c.size-1))] {
			c.defects.broken[simID(i)] = true
		}
		c.m.Policy.Tries = len(c.defects.broken) + 1
		if !c.defects.calm { // a repeated award may use up a second attempt on one node
			c.m.Policy.Tries *= 2
		}
	}},
	{"bad input", func(c *scenario, rng *rand.Rand) {
		c.size = 1 + rng.IntN(c.size)
		c.defects.bad[protocol.Key{Index: rng.IntN(c.m.Stages[0].Tasks)}] = true
		c.defects.broken[simID(0)] = rng.IntN(2) == 0
	}},
	{"outage", func(c *scenario, rng *rand.Rand) {
		c.size, c.m.Policy.Tries = 1+rng.IntN(c.size), 25
		c.defects.outage = time.Duration(rng.IntN(20)) * time.Second
	}},
	{"crashing task", func(c *scenario, rng *rand.Rand) {
		c.size, c.m = 1+rng.IntN(c.size), defectiveJob(c.m.Stages[0].Tasks, false, rng.IntN(4))
		c.defects.calm = false
		c.defects.crashing[protocol.Key{Index: rng.IntN(c.m.Stages[0].Tasks)}] = true
	}},
	{"crashing nodes", func(c *scenario, rng *rand.Rand) {
		c.m = defectiveJob(c.m.Stages[0].Tasks, false, rng.IntN(4))
		c.defects.calm = false
		c.faults = []func(*sim){unrelatedCrashes, restarts, hangs}
	}},
}

// defectiveJob returns a job of scripts, or of functions in the nodes' processes.
func defectiveJob(tasks int, scripts bool, tries int) *protocol.Manifest {
	m := &protocol.Manifest{Level: protocol.CurrentLevel, Copies: 3, Mode: protocol.Strict}
	m.Policy = protocol.Policy{Tries: tries, Script: scripts, NoBackups: true}
	p := protocol.Program{Kind: protocol.Builtin}
	if scripts {
		m.Mode = protocol.Provenance
		p = protocol.Program{Kind: protocol.Wasm, Errands: true}
	}
	m.Stages = Stages(Chain{Table: simSplits, Splits: tasks, Map: p})
	return m
}

func newDefects() *defects {
	return &defects{
		broken: map[peer.ID]bool{}, bad: map[protocol.Key]bool{}, crashing: map[protocol.Key]bool{},
		failures: map[protocol.Key][]time.Time{}, failedOn: map[protocol.Key][]peer.ID{}, proved: map[peer.ID]time.Time{},
		suspects: map[run]bool{},
	}
}

func newDefectScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 11))
	class := defectClasses[seed%uint64(len(defectClasses))]
	c := scenario{
		seed: seed, class: class.name, size: 2 + rng.IntN(5), inline: true, bytes: 1, defects: newDefects(),
		m: defectiveJob(1+rng.IntN(40), rng.IntN(2) == 0, 2+rng.IntN(3)), delay: time.Duration(1+rng.IntN(10)) * time.Millisecond,
		taskTime: []time.Duration{2 * time.Millisecond, time.Second, 15 * time.Second}[rng.IntN(3)],
	}
	if c.defects.calm = rng.IntN(2) == 0; c.defects.calm {
		c.ordered = true
	} else {
		c.loss, c.repeat, c.skew = 0.05, 0.05, true
	}
	class.set(&c, rng)
	c.limit = 5*time.Minute + time.Duration(c.m.Tasks())*c.taskTime
	return c
}

// unrelatedCrashes crashes nodes for a reason other than their tasks, too seldom to give one up.
func unrelatedCrashes(s *sim) {
	for range 2 {
		d := s.upTo(s.span())
		s.healed(d)
		s.after(d, func() { s.defects.crash(s.anyNode()) })
	}
}

// crash ends a node's process, and leaves what it will report after its restart.
func (d *defects) crash(n *simNode) {
	if !n.up {
		return
	}
	s := n.s
	d.crashes++
	suspects, crash := n.inProcess(), protocol.CrashAlone
	if len(suspects) > 1 {
		crash = protocol.CrashShared
	}
	for _, e := range suspects {
		s.seen.excuses++
		run := CrashOf(e.Task, inputsOf(e), crash, "crashed")
		f := protocol.Fact{Job: s.job, Kind: protocol.FailedRun, By: n.id, At: n.now(), Run: run}
		n.disk.fact(protocol.Signed{Body: protocol.Encode(f)})
	}
	back := time.Millisecond + s.upTo(2*time.Second)
	s.crash(n, false, back)
}

// inProcess returns the tasks that run in a node's process.
func (n *simNode) inProcess() (runs []Start) {
	for _, k := range sortedKeys(n.spans) {
		if todo := n.spans[k].todo; len(todo) > 0 && todo[0].Task == k && n.s.m.Stages[k.Stage].InProcess() {
			runs = append(runs, todo[0])
		}
	}
	return runs
}

// accept does to a turn what a worker's engine does.
func (d *defects) accept(n *simNode, tasks []protocol.Awarded, turn *protocol.Turn) {
	if d == nil || n.plan == nil {
		return
	}
	turn.Alone = turn.Alone || n.plan.HasSuspect(tasks)
	for _, t := range tasks {
		isHeld := slices.ContainsFunc(n.worker.Claims(n.now()), func(c protocol.Claim) bool { return slices.Contains(c.Tasks, t.Task) })
		if !isHeld && n.plan.HasSuspect([]protocol.Awarded{t}) {
			d.suspects[run{t.Task, n.id}] = true
		}
	}
}

// started checks the start of a run, and returns how long it takes.
func (d *defects) started(n *simNode, e Start, took time.Duration) time.Duration {
	if d == nil || e.Task.Stage > 0 {
		return took
	}
	s := n.s
	d.checkStart(n, e.Task)
	if d.onStart != nil {
		d.onStart(n)
	}
	if n.plan.WhyGivenUp(e.Task) != "" || d.broken[n.id] {
		return time.Millisecond
	}
	if d.crashing[e.Task] {
		n.later(s.upTo(took), func() { d.crash(n) })
	}
	return took
}

func (d *defects) checkStart(n *simNode, k protocol.Key) {
	s := n.s
	for _, e := range n.inProcess() {
		if d.suspects[run{e.Task, n.id}] && len(n.inProcess()) > 1 {
			s.seen.object("node %s runs the suspect %s beside other tasks", n.id, e.Task)
		}
	}
	if !d.calm {
		return
	}

	if failed := d.failures[k]; len(failed) > 0 && s.now.Sub(failed[len(failed)-1]) < protocol.RetryDelay(len(failed)) {
		s.seen.object("task %s starts %s after its failure number %d", k, s.now.Sub(failed[len(failed)-1]), len(failed))
	}
	// It may still steal the tasks that were queued before.
	if at, isProved := d.proved[n.id]; isProved && d.broken[n.id] && s.now.Sub(at) > time.Second+2*s.taskTime {
		s.seen.object("the broken node %s starts task %s, %s after the proof", n.id, k, s.now.Sub(at))
	}
}

// fails reports whether the program of a run has failed.
func (d *defects) fails(n *simNode, k protocol.Key) bool {
	return d != nil && k.Stage == 0 && (d.broken[n.id] || d.bad[k] || n.s.now.Sub(n.s.start) < d.outage)
}

// failure returns what a worker reports about a run that has ended, or nil for a receipt.
func (d *defects) failure(n *simNode, e Start) *protocol.Failure {
	if d == nil || e.Task.Stage > 0 {
		return nil
	}
	s, k := n.s, e.Task
	if why := n.plan.WhyGivenUp(k); why != "" {
		return &protocol.Failure{Kind: protocol.FailTrap, Reason: why, Last: true}
	}
	if !d.fails(n, k) {
		for _, id := range d.failedOn[k] {
			if _, known := d.proved[id]; !known && id != n.id {
				d.proved[id] = s.now
			}
		}
		return nil
	}

	d.failures[k] = append(d.failures[k], s.now)
	d.failedOn[k] = append(d.failedOn[k], n.id)
	switch {
	case e.Failed+1 < s.m.Policy.Tries && e.MayMove:
		return &protocol.Failure{Kind: protocol.FailHost, Code: protocol.TryAgain}
	case s.m.Policy.Script:
		return nil
	}
	return &protocol.Failure{Kind: protocol.FailExit, Code: 1, Last: true}
}

// checkEnd checks that only a task's own defect has made it fail, and after the right number of runs.
func (d *defects) checkEnd(s *sim, all *Plan) error {
	end, tries := all.Ended(), s.m.Policy.Tries
	hasFailed := end.Kind == protocol.Failed || all.failedCommands > 0
	if mustFail := len(d.bad)+len(d.crashing) > 0; hasFailed != mustFail {
		return fmt.Errorf("the job ended %s (%s) with %d failed commands", end.Kind, end.Text, all.failedCommands)
	}

	for k := range d.crashing {
		if !strings.Contains(end.Text, "task "+k.String()+" ") || !strings.Contains(end.Text, "given up") {
			return fmt.Errorf("task %s crashes its nodes, but the job says %q", k, end.Text)
		}
		// Each node may crash once before it has heard of the others' crashes, and once more while they restart.
		if most := 4 + 2*s.size; d.crashes < 3 || d.crashes > most {
			return fmt.Errorf("task %s was given up after %d crashes, want 3 to %d", k, d.crashes, most)
		}
	}
	for _, k := range sortedKeys(d.failures) {
		if runs := len(d.failures[k]); d.calm && runs > tries+1 {
			return fmt.Errorf("task %s has failed %d times with %d tries", k, runs, tries)
		}
	}
	for k := range d.bad {
		hasOtherCause := s.size == 1 && d.broken[simID(0)]
		if runs := len(d.failures[k]); runs < tries && !hasOtherCause {
			return fmt.Errorf("task %s was given up after %d of %d tries", k, runs, tries)
		}
	}
	return nil
}

// TestSimulationDefects runs jobs with broken and crashing nodes, bad inputs and outages.
func TestSimulationDefects(t *testing.T) {
	t.Parallel()
	eachSeed(t, replay.Seeds(), newDefectScenario, attempt)
}

// TestLostRunsCostNoAttempt interrupts a job's only task again and again. No run may count against it.
func TestLostRunsCostNoAttempt(t *testing.T) {
	t.Parallel()
	const interruptions = 10
	interrupt := map[string]func(*sim, *simNode){
		"restart": func(s *sim, n *simNode) { s.crash(n, false, time.Second) },
		"sleep": func(s *sim, n *simNode) {
			n.hangs = s.now.Add(2 * protocol.Grace)
			n.later(0, func() { n.wake(2 * protocol.Grace) })
		},
	}
	for name, interrupt := range interrupt {
		for _, scripts := range []bool{false, true} {
			c := scenario{
				class: name, size: 3, m: defectiveJob(1, scripts, 2), inline: true, bytes: 1, defects: newDefects(),
				taskTime: time.Minute, delay: time.Millisecond, limit: 30 * time.Minute,
			}
			left := interruptions
			if name == "sleep" {
				left = 2
			}
			c.defects.onStart = func(n *simNode) {
				if left > 0 {
					left--
					n.later(time.Millisecond, func() { interrupt(n.s, n) })
				}
			}

			s := newSim(c)
			if err := s.run(); err != nil || left > 0 {
				t.Errorf("%s, scripts %v: %v, with %d interruptions left", name, scripts, err, left)
			}
			if failed := s.derive(s.union()).Ledger.facts.failed; failed > 0 {
				t.Errorf("%s, scripts %v: the ledger has %d failed runs", name, scripts, failed)
			}
		}
	}
}

// TestBrokenNodeDoesNotRunThroughJob checks that a node which fails at once takes only a few tasks of a large job
// before the first success elsewhere.
func TestBrokenNodeDoesNotRunThroughJob(t *testing.T) {
	t.Parallel()
	c := scenario{
		size: 2, m: defectiveJob(80, false, 2), inline: true, bytes: 1, defects: newDefects(),
		taskTime: 2 * time.Second, delay: time.Millisecond, ordered: true, limit: 10 * time.Minute,
	}
	c.defects.broken[simID(1)] = true
	if err := attempt(c); err != nil {
		t.Fatal(err)
	}
	if failed := len(c.defects.failures); failed == 0 || failed > 40 {
		t.Errorf("%d tasks have failed on the broken node", failed)
	}
}

// TestLastAttemptIsRefundedOnce checks that a script runs again if its failure came from a node that is blamed later.
func TestLastAttemptIsRefundedOnce(t *testing.T) {
	s, now := aloneCoordinator(3, defectiveJob(3, true, 2))
	s.Begin(now)
	unlucky := protocol.Key{Index: 1}
	finish := func(k protocol.Key, by peer.ID, failed int) {
		now = now.Add(time.Second)
		inputs, _ := s.plan.InputsDigest(k)
		r := &protocol.Receipt{Job: s.plan.Job, Task: k, Inputs: inputs, Worker: by, Result: protocol.NewCID(protocol.CodecRaw, []byte(now.String()))}
		r.AddOutcome(protocol.Outcome{FailedItems: failed})
		s.plan.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r)}, r)
		s.Received(now, r)
		for _, e := range s.refund(now) {
			f := e.(Record).Fact
			s.plan.AddFact(protocol.Signed{Body: protocol.Encode(f)}, &f)
		}
	}

	failedRun(s, "a", protocol.FailHost, protocol.TryAgain)
	finish(unlucky, "a", 1)
	if !s.plan.isDone(unlucky) {
		t.Fatal("the attempt was refunded before any task had succeeded elsewhere")
	}
	finish(protocol.Key{}, "b", 0)
	if s.plan.isDone(unlucky) || s.retries.rule(unlucky).Spent != 1 {
		t.Fatalf("the task does not get exactly one more attempt: %+v", s.retries.rule(unlucky))
	}
	finish(unlucky, "a", 1)
	if !s.plan.isDone(unlucky) {
		t.Error("the attempt was refunded twice")
	}
}

// TestSuspectRunsAlone checks the offers that a worker accepts around a task that may have crashed a node.
func TestSuspectRunsAlone(t *testing.T) {
	w, now := NewWorker(4, 1<<30, rand.New(rand.NewPCG(1, 1))), time.Unix(1e9, 0)
	function, suspect, subprocess := protocol.Turn{InProcess: true}, protocol.Turn{InProcess: true, Alone: true}, protocol.Turn{}
	award := func(index int, turn protocol.Turn) (starts bool) {
		a := &protocol.Award{Job: simSplits, Turn: turn, Tasks: []protocol.Awarded{{Task: protocol.Key{Index: index}}}}
		_, starts = w.Awarded(now, "a", a, simNeeds)[0].(Start)
		return starts
	}
	bids := func(turn protocol.Turn) bool {
		now = now.Add(time.Second)
		return w.Offered(now, "a", &protocol.Offer{Job: simSplits, Tasks: 1, Turn: turn}, 0, "")[0].(Send).Message.(*protocol.Bid).Tasks > 0
	}

	if !award(0, function) || bids(suspect) || award(1, suspect) {
		t.Fatal("the suspect joins a running function")
	}
	if bids(function) || !bids(subprocess) {
		t.Fatal("while the suspect waits, the worker must take subprocesses, and no functions")
	}
	w.Ended(now, simSplits, protocol.Key{}, time.Second)
	if !bids(suspect) || !award(1, suspect) {
		t.Fatal("the suspect does not start on an idle node")
	}
	if bids(function) || award(2, function) || !award(3, subprocess) {
		t.Fatal("beside the suspect, the worker must run subprocesses, and no functions")
	}
	w.Ended(now, simSplits, protocol.Key{Index: 1}, time.Second)
	if !bids(function) {
		t.Error("the worker takes no functions after the suspect has ended")
	}
}
