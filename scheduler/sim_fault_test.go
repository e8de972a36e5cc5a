package scheduler

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// scenario holds the parameters that a seed selects before a run. The events of the run come from
// the same seed.
type scenario struct {
	seed       uint64
	class      string
	m          *protocol.Manifest
	size       int // nodes at the start
	joiners    int
	region     int           // if set, a worker sees only that many nodes, and the coordinators
	taskTime   time.Duration // the maximum, on a node of normal speed
	concatTime time.Duration // if set, replaces taskTime for concat tasks
	inline     bool          // receipts carry their results
	bytes      int64         // of a result
	limit      time.Duration // L1: from the last fault to the end

	loss, repeat, loseAwards float64
	delay                    time.Duration
	ordered                  bool // all messages take the same time
	skew, slow               bool
	everyone, randomViews    bool
	hostFailures             float64
	failing                  map[protocol.Key]bool
	cancels                  bool
	keepDisks                bool // crashes lose no disk
	loseParts                int  // parts of the result to lose before they are copied
	loseThefts               float64
	away                     time.Duration // how long the job's inputs are unreadable
	stuck                    int           // tasks whose first run never ends
	overruns                 float64       // the share of runs that take far longer than others
	whole                    bool          // simulate the job's whole lifetime; see life
	commitsLate              bool          // an early job ends before its commit is due
	blind                    bool          // views show hung nodes as alive
	resources                bool          // nodes have GPUs and licenses; see simNode.has
	careful                  bool          // nodes leave only by draining, so no result may be lost
	faulty                   int           // the first nodes, which return wrong results
	wrongShare               float64       // of their runs
	link                     *thinLink     // between the submitter and all others; may be nil
	stores                   *stores       // limits the space of the nodes; may be nil
	random                   bool          // each run of a task has a new result; see lineage
	service                  *simService   // nil unless the job is a service
	lab                      *simLab       // nil unless nodes sleep and travel
	outcomes                 *simOutcomes  // nil unless a lab's nodes flush, hold and propose
	defects                  *defects      // nil unless programs fail or crash their nodes

	faults   []func(*sim)
	mutation mutation
	tracing  bool
	verbose  bool // print the machines' log messages
}

// class is a kind of scenario.
type class struct {
	name string
	set  func(c *scenario, rng *rand.Rand)
}

// classes lists the kinds of scenario. Consecutive seeds cycle through them.
var classes = []class{
	{"quiet", func(c *scenario, rng *rand.Rand) { c.loss, c.repeat, c.ordered = 0, 0, true }},
	{"lossy", func(c *scenario, rng *rand.Rand) {}},
	{"crashes", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){crashes} }},
	{"partition", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){partition} }},
	{"one-way cuts", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){oneWayCuts} }},
	{"hangs", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){hangs} }},
	{"joiners", func(c *scenario, rng *rand.Rand) { c.joiners, c.faults = 1+rng.IntN(6), []func(*sim){join} }},
	{"joiners and crashes", func(c *scenario, rng *rand.Rand) {
		c.joiners, c.faults = 1+rng.IntN(6), []func(*sim){join, crashes}
	}},
	{"one or two", func(c *scenario, rng *rand.Rand) { c.size, c.faults = 1+rng.IntN(2), []func(*sim){restarts} }},
	{"coordinators in turn", func(c *scenario, rng *rand.Rand) {
		c.size, c.taskTime, c.faults = max(c.size, 6), 3*time.Second, []func(*sim){coordinatorsInTurn}
	}},
	{"all coordinators at once", func(c *scenario, rng *rand.Rand) {
		c.size, c.taskTime, c.faults = max(c.size, 8), 2*time.Second, []func(*sim){allCoordinators}
		c.m = simManifest(40+rng.IntN(80), rng.IntN(4), rng.IntN(2) == 0)
	}},
	{"everyone is coordinator", func(c *scenario, rng *rand.Rand) {
		c.everyone, c.size, c.m = true, 2+rng.IntN(6), simManifest(1+rng.IntN(30), rng.IntN(3), rng.IntN(2) == 0)
	}},
	{"random views", func(c *scenario, rng *rand.Rand) {
		c.randomViews, c.faults = true, []func(*sim){func(s *sim) { s.healed(s.upTo(2 * s.span())) }}
	}},
	{"lost blocks", func(c *scenario, rng *rand.Rand) {
		c.inline, c.loseParts, c.faults = false, rng.IntN(3), []func(*sim){loseBlocks}
	}},
	{"lost inputs", func(c *scenario, rng *rand.Rand) {
		c.inline, c.taskTime = false, max(c.taskTime, 300*time.Millisecond)
		c.m = simManifest(9+rng.IntN(60), rng.IntN(4), true)
		c.faults = []func(*sim){loseUnread}
	}},
	{"lost thefts", func(c *scenario, rng *rand.Rand) {
		c.loseThefts, c.size, c.taskTime = rng.Float64()/2, 3+rng.IntN(6), time.Duration(1+rng.IntN(400))*time.Millisecond
		if rng.IntN(2) == 0 {
			c.faults = []func(*sim){crashes}
		}
	}},
	{"inputs away", func(c *scenario, rng *rand.Rand) {
		c.away = time.Duration(rng.Int64N(int64(20 * time.Second)))
		c.faults = []func(*sim){func(s *sim) { s.healed(s.away) }}
	}},
	{"stuck tasks", func(c *scenario, rng *rand.Rand) { c.stuck = 1 + rng.IntN(3) }},
	{"failing task", func(c *scenario, rng *rand.Rand) {
		c.failing = map[protocol.Key]bool{{Index: rng.IntN(c.m.Stages[0].Tasks)}: true}
	}},
	{"failing hosts", func(c *scenario, rng *rand.Rand) { c.hostFailures = 0.05 }},
	{"cancel", func(c *scenario, rng *rand.Rand) { c.cancels, c.faults = true, []func(*sim){cancel} }},
	{"stopped", func(c *scenario, rng *rand.Rand) { c.faults = []func(*sim){stop, hangs} }},
	{"few at once", func(c *scenario, rng *rand.Rand) {
		c.m.Policy.AtOnce = 1 + rng.IntN(8)
		if rng.IntN(3) == 0 {
			c.m.Policy.Delay = time.Duration(rng.IntN(200)) * time.Millisecond
		}
		// A lost award costs 2 s, during which nothing else may be able to run.
		c.limit += 3 * time.Duration(c.m.Tasks()) * (c.taskTime + c.m.Policy.Delay + time.Second)
	}},
	{"provenance", func(c *scenario, rng *rand.Rand) {
		c.m.Mode, c.repeat, c.loseAwards = protocol.Provenance, 0.2, 0.1
		c.faults = []func(*sim){hangs}
	}},
	{"drains", func(c *scenario, rng *rand.Rand) {
		c.careful, c.faults = true, []func(*sim){drains}
		if rng.IntN(2) == 0 { // in half of the runs, most of the job is still ahead
			c.taskTime = time.Second
		}
	}},
	{"drains and crashes", func(c *scenario, rng *rand.Rand) {
		c.size, c.keepDisks, c.faults = max(c.size, 5), true, []func(*sim){drains, crashes}
	}},
	{"full disks", func(c *scenario, rng *rand.Rand) { c.size, c.faults = 2+rng.IntN(5), []func(*sim){fillDisks} }},
	{"short tasks", shortTasks},
	{"everything", func(c *scenario, rng *rand.Rand) {
		// A partition or a hang prevents others from replacing what a lost disk held.
		c.joiners, c.hostFailures, c.keepDisks = rng.IntN(4), 0.01, true
		c.faults = []func(*sim){crashes, partition, oneWayCuts, hangs, join}
	}},
}

func newScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 7))
	c := scenario{
		seed: seed, size: 3 + rng.IntN(13), taskTime: time.Duration(50+rng.IntN(500)) * time.Millisecond,
		m: simJob(rng), inline: rng.IntN(2) == 0, bytes: 1,
		loss: 0.05, repeat: 0.05, delay: time.Duration(1+rng.IntN(30)) * time.Millisecond,
	}
	if rng.IntN(20) == 0 {
		c.size = 20 + rng.IntN(31)
	}
	class := classes[seed%uint64(len(classes))]
	c.class = class.name
	class.set(&c, rng)
	if c.class != "quiet" {
		c.skew, c.slow = rng.IntN(2) == 0, rng.IntN(3) == 0
		if rng.IntN(4) == 0 {
			c.loseAwards = 0.3
		}
	}
	c.limit += time.Minute + 4*c.span()
	if c.slow { // a task that a slow node has started is not rerun
		c.limit += 10 * (4*c.span() + time.Duration(len(c.m.Stages))*c.taskTime)
	}
	if rng.IntN(3) == 0 {
		c.bytes = 1 << 40 // too large to be copied before it is needed
	}
	return c
}

// span estimates the duration of the job without faults. Later faults have nothing to disturb.
func (c *scenario) span() time.Duration {
	return time.Second + c.taskTime*time.Duration(c.m.Tasks())/time.Duration(4*c.size)
}

func (s *sim) schedule() {
	for _, f := range s.faults {
		f(s)
	}
}

// healed records that a fault will end after d.
func (s *sim) healed(d time.Duration) {
	if at := s.now.Add(d); at.After(s.lastFault) {
		s.lastFault = at
	}
}

func (s *sim) anyNode() *simNode { return s.nodes[s.ids[s.rng.IntN(s.size)]] }

// crash kills a node, optionally with its disk, and restarts it later or never.
func (s *sim) crash(n *simNode, loseDisk bool, back time.Duration) {
	if !n.up || back == 0 && len(s.storing(s.live())) == 1 && !n.draining {
		return // it is the only node that is not leaving
	}
	s.note("crash", n.id, loseDisk)
	n.up = false
	s.seen.losses = append(s.seen.losses, s.now)
	if loseDisk {
		n.disk = newDisk()
	}
	if back > 0 {
		s.after(back, func() { n.boot() })
	}
}

// repairWindow is how long other nodes need to replace what a lost disk held. Views are a second
// old, and digests are sent on changes and every 5 s.
const repairWindow = 12 * time.Second

// crashes kills nodes permanently or temporarily, fewer in one repair window than there are copies.
func crashes(s *sim) {
	at := s.upTo(s.span())
	for range 1 + s.rng.IntN(3) {
		for range 1 + s.rng.IntN(min(s.m.Copies, s.size)-1) {
			d, back, lose := at+s.upTo(2*time.Second), time.Duration(0), s.rng.IntN(2) == 0 && !s.keepDisks
			if s.rng.IntN(4) > 0 || s.size < 8 {
				back = time.Duration(1+s.rng.IntN(6000)) * time.Millisecond
			}
			s.healed(d + back)
			s.after(d, func() {
				n := s.anyNode()
				if s.rng.IntN(2) == 0 { // coordinators have the most state to lose
					for _, id := range Stewards(s.job, 1, s.storing(s.live())) {
						n = s.nodes[id]
					}
				}
				if back == 0 && len(s.live()) <= s.fewestNodes() {
					back = time.Second
				}
				s.crash(n, lose, back)
			})
		}
		at += repairWindow + s.upTo(3*time.Second)
	}
}

// fewestNodes returns how many nodes must remain for the job to end. A verified job rightly waits for a
// quorum of honest ones.
func (s *sim) fewestNodes() int {
	if p := s.m.Policy; p.Verifies() {
		return p.Quorum() + s.faulty
	}
	return 1
}

// restarts restarts the nodes of a small mesh with their disks.
func restarts(s *sim) {
	for range 1 + s.rng.IntN(4) {
		d, back := s.upTo(s.span()), time.Duration(1+s.rng.IntN(4000))*time.Millisecond
		s.healed(d + back)
		s.after(d, func() { s.crash(s.anyNode(), false, back) })
	}
}

// coordinatorsInTurn permanently removes the job's first coordinator with its disk, and repeats that
// once for each original coordinator.
func coordinatorsInTurn(s *sim) {
	for i := range s.m.Copies + 1 {
		d := time.Duration(1+i*4)*time.Second + s.upTo(2*time.Second)
		s.healed(d)
		s.after(d, func() { s.crash(s.nodes[Stewards(s.job, 1, s.storing(s.live()))[0]], true, 0) })
	}
}

// allCoordinators permanently removes all of the job's coordinators at once, with their disks. The
// state of the workers must suffice to continue.
func allCoordinators(s *sim) {
	d := time.Second + s.upTo(2*time.Second)
	s.healed(d)
	s.after(d, s.crashCoordinators)
}

// crashCoordinators waits until another node knows the job, because nothing would be left of it otherwise.
// The wait counts against the job's time limit.
func (s *sim) crashCoordinators() {
	coordinators := Stewards(s.job, s.m.Copies, s.storing(s.live()))
	keepsJob := func(id peer.ID) bool { return s.nodes[id].plan != nil && !within(coordinators, id) }
	if !slices.ContainsFunc(s.live(), keepsJob) { // all awards may have been lost so far
		s.after(100*time.Millisecond, s.crashCoordinators)
		return
	}
	s.healed(0)
	for _, id := range coordinators {
		s.crash(s.nodes[id], true, 0)
	}
}

// partition splits the mesh in two and later heals it.
func partition(s *sim) {
	for range 1 + s.rng.IntN(2) {
		d, lasts := s.upTo(s.span()), s.upTo(15*time.Second)
		s.healed(d + lasts)
		s.after(d, func() {
			s.note("partition")
			for _, id := range s.ids {
				s.net.side[id] = s.rng.IntN(2)
			}
		})
		s.after(d+lasts, func() { clear(s.net.side) })
	}
}

// oneWayCuts blocks links in one direction for a while.
func oneWayCuts(s *sim) {
	for range 1 + s.rng.IntN(2*s.size) {
		d, lasts := s.upTo(s.span()), s.upTo(10*time.Second)
		link := [2]peer.ID{s.anyNode().id, s.anyNode().id}
		s.healed(d + lasts)
		s.after(d, func() { s.net.cut[link] = true })
		s.after(d+lasts, func() { delete(s.net.cut, link) })
	}
}

// hangs suspends nodes as SIGSTOP does, and later resumes them.
func hangs(s *sim) {
	for range 1 + s.rng.IntN(3) {
		d, lasts, n := s.upTo(s.span()), s.upTo(8*time.Second), s.anyNode()
		s.healed(d + lasts)
		s.after(d, func() {
			s.note("hang", n.id)
			if until := s.now.Add(lasts); until.After(n.hangs) { // its timers already wait for the end of a longer hang
				n.hangs = until
			}
			n.later(0, func() { // when it resumes
				if lasts >= 5*time.Second {
					n.wake(lasts)
				}
			})
		})
	}
}

// join starts new nodes, which changes the coordinators.
func join(s *sim) {
	for _, id := range s.ids[s.size:] {
		d := s.upTo(s.span())
		s.healed(d)
		s.after(d, func() { s.nodes[id].boot() })
	}
}

// loseBlocks removes individual results from all their holders.
func loseBlocks(s *sim) {
	for range 1 + s.rng.IntN(4) {
		d := s.upTo(s.span())
		s.healed(d)
		s.after(d, func() {
			k := protocol.Key{Stage: s.rng.IntN(len(s.m.Stages))}
			k.Index = s.rng.IntN(s.m.Stages[k.Stage].Tasks)
			s.each(up, func(n *simNode) {
				if n.plan != nil {
					c, _ := n.plan.Result(k)
					s.loseResult(c)
				}
			})
		})
	}
}

// loseUnread removes results that none of their readers has read yet.
func loseUnread(s *sim) {
	for range 2 + s.rng.IntN(3) {
		d := s.upTo(2 * s.span())
		s.healed(d)
		s.after(d, func() {
			first := s.nodes[Stewards(s.job, 1, s.storing(s.live()))[0]]
			for stage := len(s.m.Stages) - 2; stage >= 0 && first.plan != nil; stage-- {
				if first.plan.done[stage] > 0 && first.plan.done[stage+1] == 0 {
					c, _ := first.plan.Result(protocol.Key{Stage: stage, Index: s.rng.IntN(s.m.Stages[stage].Tasks)})
					s.loseResult(c)
					return
				}
			}
		})
	}
}

// loseResult removes a result from all its holders.
func (s *sim) loseResult(c protocol.CID) {
	s.note("lost", c)
	s.seen.losses = append(s.seen.losses, s.now)
	loss := blockLoss{block: c, at: s.now}
	for _, id := range s.ids {
		if blocks := s.nodes[id].disk.blocks; blocks[c] {
			loss.copies++
			delete(blocks, c)
		}
	}
	s.seen.lastLoss = loss
}

// blockLoss is the loss of all copies of a block at once.
type blockLoss struct {
	block  protocol.CID
	copies int
	at     time.Time
}

// cancel cancels the job from a node that knows it, possibly just as it ends.
func cancel(s *sim) {
	d := s.upTo(s.span())
	s.healed(d)
	s.after(d, func() {
		for _, id := range Stewards(s.job, 1, s.storing(s.live())) { // all nodes may be off
			if n := s.nodes[id]; n.plan != nil {
				s.seen.cancelled = true
				n.state(protocol.Fact{Kind: protocol.Cancelled})
			}
		}
	})
}

// stop stops the job from a node that knows it.
func stop(s *sim) {
	d := s.upTo(s.span())
	s.healed(d)
	s.after(d, func() {
		n := s.nodes[Stewards(s.job, s.m.Copies, s.storing(s.live()))[0]]
		if n.plan != nil && n.plan.Ended() == nil {
			n.state(protocol.Fact{Kind: protocol.Stopped})
		}
	})
}
