package scheduler

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// thinLink is the only link of a job's submitter. Tasks share it equally while they fetch their inputs,
// and then take a time that depends on their size.
type thinLink struct {
	rate      float64       // in bytes per second
	perMiB    time.Duration // the processing time
	measured  time.Time     // from when the nodes know the rate, or zero
	transfers int           // in progress
	carried   float64       // bytes
}

// knownRate returns the rate of links as the coordinators see it, or 0.
//
// A task leaves a stuck node only after it has waited for as long as its data would travel. Where tasks
// get stuck, a result therefore travels within a second, whatever its size.
func (s *sim) knownRate() float64 {
	switch l := s.link; {
	case l == nil && s.stuck > 0:
		return max(assumedRate, float64(s.bytes))
	case l == nil || l.measured.IsZero() || l.measured.After(s.now):
		return 0
	default:
		return l.rate
	}
}

// run calls done when a task has fetched and processed its inputs, or has been stopped.
func (l *thinLink) run(n *simNode, e Start, done func()) {
	s, home := n.s, n.s.life.submitter
	var reads, crosses float64
	for _, in := range e.Inputs {
		size := float64(in.Size / n.plan.readers(e.Task.Stage))
		if in.CID == simSplits {
			size = n.plan.splitSize()
		}
		if s.m.Stages[e.Task.Stage].Kind == protocol.ConcatStage {
			break
		}
		if reads += size; home.disk.blocks[in.CID] != (n == home) {
			crosses += size
		}
	}
	if crosses > 1<<20 && l.measured.IsZero() {
		l.measured = s.now.Add(300 * time.Millisecond)
	}
	l.carry(s, crosses, func() bool { return n.running[e.Task] }, func() {
		if !n.running[e.Task] {
			done()
			return
		}
		n.later(time.Millisecond+time.Duration(reads/(1<<20)*float64(l.perMiB)), func() {
			if n != home && e.Task.Stage == DataStage(s.m) && n.running[e.Task] { // the user fetches the part
				l.carry(s, float64(s.bytes), func() bool { return true }, func() {})
			}
			done()
		})
	})
}

// carry calls done when some bytes have crossed the link, or are no longer wanted.
func (l *thinLink) carry(s *sim, bytes float64, wanted func() bool, done func()) {
	const step = 2 * time.Millisecond
	var next func()
	next = func() {
		if bytes <= 0 || !wanted() {
			l.transfers--
			done()
			return
		}
		share := min(bytes, l.rate*step.Seconds()/float64(l.transfers))
		l.carried, bytes = l.carried+share, bytes-share
		s.after(step, next)
	}
	l.transfers++
	s.after(0, next)
}

// linkJob describes a job on a file that only its submitter has.
type linkJob struct {
	name       string
	mib        int64
	perMiB     time.Duration
	partitions int
	shrinks    bool // its results are small
	noBackups  bool
}

// timeBehindLink returns how long it takes until the submitter has the result of a job.
func timeBehindLink(t *testing.T, j linkJob, nodes int, rate float64, measured bool) (time.Duration, *sim) {
	t.Helper()
	splits := max(4*int64(nodes), j.mib/32)
	c := scenario{
		seed: 2, class: "a thin link", whole: true, size: nodes, ordered: true, delay: time.Millisecond, taskTime: time.Millisecond, limit: time.Hour,
		m: simManifest(int(splits), j.partitions*int(splits), false), bytes: j.mib << 20 / splits, link: &thinLink{rate: rate, perMiB: j.perMiB},
	}
	if c.m.Early, c.m.Bytes = true, j.mib<<20; j.shrinks {
		c.bytes = 100
	}
	if c.m.Policy.NoBackups = j.noBackups; measured {
		c.link.measured = time.Unix(1, 0)
	}
	s := newSim(c)
	home := s.life.submitter
	for !home.plan.Root().Defined() || c.link.transfers > 0 {
		e := s.pop()
		s.now = e.at
		if e.do(); s.seen.broken != nil || s.now.Sub(s.start) > c.limit {
			t.Fatalf("the job has no result: %v%s", s.seen.broken, s.describe())
		}
	}
	return s.now.Sub(s.start), s
}

// TestMoreNodesAreNeverSlower compares three nodes with one, in virtual time.
func TestMoreNodesAreNeverSlower(t *testing.T) {
	t.Parallel()
	jobs := []linkJob{
		{name: "lines", mib: 256, perMiB: time.Millisecond, shrinks: true},
		{name: "words", mib: 256, perMiB: 10 * time.Millisecond, partitions: 1, shrinks: true},
		{name: "copy", mib: 256, perMiB: 5 * time.Millisecond},
		{name: "small sort", mib: 64, perMiB: 8 * time.Millisecond, partitions: 1},
		{name: "sort", mib: 512, perMiB: 8 * time.Millisecond, partitions: 1},
		{name: "commands", mib: 256, perMiB: 5 * time.Millisecond, shrinks: true, noBackups: true},
		{name: "slow mapper", mib: 256, perMiB: 50 * time.Millisecond, shrinks: true},
	}
	for _, j := range jobs {
		for _, mbit := range []float64{20, 200, 1000, 10000} {
			for _, measured := range []bool{true, false} {
				t.Run(fmt.Sprintf("%s/%v/%v", j.name, mbit, measured), func(t *testing.T) {
					one, _ := timeBehindLink(t, j, 1, mbit*1e6/8, measured)
					three, s := timeBehindLink(t, j, 3, mbit*1e6/8, measured)
					t.Logf("%s: %s on one node, %s on three, which sent %.0f MiB", t.Name(), one, three, s.link.carried/(1<<20))
					if three > max(one*115/100, one+300*time.Millisecond) {
						t.Error("three nodes are slower")
					}
				})
			}
		}
	}
}

// TestCostlyTasksMove checks that a second node is used if the link allows it, and that the history gives the
// reasons.
func TestCostlyTasksMove(t *testing.T) {
	t.Parallel()
	j := linkJob{mib: 1024, perMiB: 50 * time.Millisecond, shrinks: true}
	told := func(s *sim, kind protocol.EventKind) bool {
		return slices.ContainsFunc(s.life.submitter.coordinator.History(), func(e protocol.Event) bool { return e.Kind == kind && e.Text != "" })
	}
	one, _ := timeBehindLink(t, j, 1, 125e6, true)
	two, s := timeBehindLink(t, j, 2, 125e6, true)
	if one < two*17/10 || !told(s, protocol.EventMoved) {
		t.Errorf("one node takes %s and two take %s; a move is explained: %v", one, two, told(s, protocol.EventMoved))
	}
	j.perMiB, j.mib = 10*time.Second, 8
	if two, _ = timeBehindLink(t, j, 2, 125e6, false); two > 20200*time.Millisecond {
		t.Errorf("two rounds of 10 s take %s, so some tasks waited for their data's node", two)
	}
	j.perMiB, j.mib = time.Millisecond, 256
	if _, s = timeBehindLink(t, j, 2, 2.5e6, true); s.link.carried > 0 || !told(s, protocol.EventStayed) {
		t.Errorf("a cheap job sent %.0f bytes over a slow link; a stay is explained: %v", s.link.carried, told(s, protocol.EventStayed))
	}
}

// TestCheapTasksStay checks that a link of 10 Gbit/s carries nothing for tasks that cost less than the
// handling of their data.
func TestCheapTasksStay(t *testing.T) {
	t.Parallel()
	_, s := timeBehindLink(t, linkJob{mib: 1024, perMiB: 2 * time.Millisecond}, 3, 1.25e9, true)
	if s.link.carried > 0 {
		t.Errorf("the link carried %.0f bytes", s.link.carried)
	}
}

func TestCheapTasksLeaveOnlyAHomeThatStaysSlow(t *testing.T) {
	const took, handling = 150 * time.Millisecond, 300 * time.Millisecond
	for name, c := range map[string]struct {
		finished          int
		interval, stalled time.Duration
		stays             bool
	}{
		"one slow task":          {100, took, time.Second, true},
		"a home that is stuck":   {10000, took, 3 * time.Second, false},
		"a home that is shared":  {100, time.Second, handling, false},
		"a first task that runs": {0, 0, handling, false},
	} {
		now := time.Unix(1, 0)
		seen := traffic{stages: []stageTraffic{{progressed: now}}}
		for range c.finished {
			now = now.Add(c.interval)
			seen.finished(now, &protocol.Receipt{Took: took}, false)
		}
		stage := &seen.stages[0]
		g := routeTable{took: stage.atHome.Mean(), stalled: c.stalled, pace: stage.paceAt(now.Add(c.stalled))}
		if stays := g.isCheap(route{handling: handling}); stays != c.stays {
			t.Errorf("%s: the next task stays: %v, want %v", name, stays, c.stays)
		}
	}
}

// TestLastTaskDoesNotWaitForTransfersAtHome covers tasks that ran faster than their inputs were expected
// to arrive.
func TestLastTaskDoesNotWaitForTransfersAtHome(t *testing.T) {
	g := routeTable{home: []peer.ID{"home"}, homeSlots: 2, left: 1, homeIn: time.Minute, took: time.Second}
	if wait := g.wait(); wait != 0 {
		t.Errorf("with a free slot at home, the wait is %s", wait)
	}
}
