package scheduler

import (
	"fmt"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
)

// maxFull bounds the full disks. It is less than the number of nodes on which a task must fail to
// fail its job.
const maxFull = 3

// fillDisks fills the disks of some but not all nodes, temporarily or permanently. The job must
// still end. An at-most-once job waits for its chosen nodes.
func fillDisks(s *sim) {
	for _, i := range s.rng.Perm(s.size)[:1+s.rng.IntN(min(maxFull, s.size-1))] {
		d, at := s.nodes[s.ids[i]].disk, s.upTo(s.span())
		s.healed(at)
		s.after(at, func() { d.full = true })
		if s.rng.IntN(2) == 0 || s.m.Policy.Once {
			at += s.upTo(10 * time.Second)
			s.healed(at)
			s.after(at, d.empty)
		}
	}
}

// empty frees space on a disk, and performs the writes that it had refused.
func (d *disk) empty() {
	d.full = false
	late := d.late
	d.late = nil
	for _, write := range late {
		write()
	}
}

// whyFull returns the reason that a node has no space, or "".
func (n *simNode) whyFull() string {
	if n.isFull() {
		return "its disk is full"
	}
	return ""
}

// awaitRoom calls then once the disk has space for the output of a run, or the run may wait no longer.
func (n *simNode) awaitRoom(k protocol.Key, ran time.Duration, then func()) {
	deadline := n.s.now.Add(OutputWait(n.s.m, k.Stage, ran))
	var try func()
	try = func() {
		if n.disk.full && n.s.now.Before(deadline) && n.s.mutation != discardOutput {
			n.later(time.Second, try)
			return
		}
		then()
	}
	try()
}

const discardOutput mutation = "a run that finds the disk full discards its output"

// newFreedScenario returns a job whose tasks must not run twice. Its disks, possibly all of them,
// fill up while it runs and are freed again.
func newFreedScenario(seed uint64) scenario {
	c := scenario{
		seed: seed, class: "freed disks", size: 1 + int(seed%4), m: simManifest(4+int(seed%9), 0, false), inline: seed%3 == 0,
		taskTime: 2 * time.Second, delay: 5 * time.Millisecond, ordered: true, bytes: 1, limit: time.Minute,
	}
	c.m.Policy.NoBackups = true
	c.faults = []func(*sim){func(s *sim) {
		for _, i := range s.rng.Perm(s.size)[:1+s.rng.IntN(s.size)] {
			d, at, lasts := s.nodes[s.ids[i]].disk, s.upTo(s.span()), s.upTo(30*time.Second)
			s.healed(at + lasts)
			s.after(at, func() { d.full = true })
			s.after(at+lasts, d.empty)
		}
	}}
	return c
}

// attemptFreed runs a scenario, and checks that no program ran twice.
func attemptFreed(c scenario) error {
	s := newSim(c)
	err := s.run()
	for _, k := range sortedKeys(s.seen.begun) {
		if runs := s.seen.begun[k]; runs > 1 && len(s.m.Stages[k.Stage].Steps) > 0 {
			return fmt.Errorf("task %s ran %d times, although disks were only full for a while", k, runs)
		}
	}
	return err
}

// TestSimulationFreedDisks checks that finished runs wait for space, and that some seed notices if
// they do not.
func TestSimulationFreedDisks(t *testing.T) {
	t.Parallel()
	eachSeed(t, replay.Seeds()/5, newFreedScenario, attemptFreed)
	for seed := range seedsFor(discardOutput, 100) {
		c := newFreedScenario(seed)
		if c.mutation = discardOutput; attemptFreed(c) != nil {
			return
		}
	}
	t.Error("no checker objects to a discarded output")
}
