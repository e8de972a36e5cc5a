package backlog

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

var seeds = flag.Int("seeds", 10, "the number of simulated runs")

const (
	step        = protocol.PingEvery
	faultyFor   = 40 * time.Second
	detectAfter = 3 * time.Second
	// Class unrunnable has no capable node. No job of any class can start before openAt.
	classes    = 4
	unrunnable = 0
	openAt     = faultyFor + 15*time.Second
)

// simJob is a job as the whole mesh knows it.
type simJob struct {
	id       protocol.CID
	place    Place
	begin    time.Time
	after    *simJob
	deadline time.Time

	runsUntil time.Time // zero unless it has started
	ended     bool
}

// simNode drives a Backlog as an engine does. Its coordinators are reduced to their needs.
type simNode struct {
	id     peer.ID
	b      *Backlog // nil while the node is down
	disk   map[protocol.CID]Place
	loaded map[protocol.CID]bool
	hangs  bool
	seen   time.Time // when it last ran
}

// sim has nodes that crash, hang and return while jobs wait. Then it lets the jobs run. Every node stores every job, as
// it soon would in a mesh.
type sim struct {
	t          *testing.T
	rng        *rand.Rand
	start, now time.Time
	window     int
	nodes      []*simNode
	jobs       map[protocol.CID]*simJob
	inOrder    []*simJob
}

// While nodes fail, few jobs are loaded. Afterward each leader starts the jobs of a class in order, a job that cannot run
// hides no other, and every job ends.
func TestSimulation(t *testing.T) {
	for seed := range uint64(*seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := newSim(t, seed)
			for s.now.Sub(s.start) < openAt || slices.ContainsFunc(s.inOrder, func(j *simJob) bool { return !j.ended }) {
				if s.now.Sub(s.start) > 20*time.Minute {
					t.Fatal("some jobs never end")
				}
				s.step()
			}
			s.step()
			for _, n := range s.nodes {
				if b := n.b; b.Len()+len(b.queues.byClass)+len(b.leaders.ahead)+len(b.after.byJob)+b.timers.Len() > 0 {
					t.Errorf("node %s still has state: %+v", n.id, b)
				}
			}
		})
	}
}

func newSim(t *testing.T, seed uint64) *sim {
	start := time.Unix(1_800_000_000, 0)
	s := &sim{t: t, rng: rand.New(rand.NewPCG(seed, 1)), start: start, now: start, jobs: map[protocol.CID]*simJob{}}
	s.window = 1 + s.rng.IntN(4)
	for i := range 2 + s.rng.IntN(4) {
		n := &simNode{id: peer.ID(fmt.Sprint("node", i)), disk: map[protocol.CID]Place{}}
		s.nodes = append(s.nodes, n)
		s.boot(n)
	}
	return s
}

func (s *sim) boot(n *simNode) {
	n.b, n.loaded, n.seen = New(n.id, s.window), map[protocol.CID]bool{}, s.now
	for _, j := range s.inOrder {
		if place, isStored := n.disk[j.id]; isStored {
			n.b.Park(s.now, j.id, place)
		}
	}
}

func (s *sim) step() {
	s.now = s.now.Add(step)
	isFaulty := s.now.Sub(s.start) < faultyFor
	for _, n := range s.nodes {
		if isFaulty && s.rng.IntN(40) == 0 || !isFaulty && (n.b == nil || n.hangs) {
			s.toggle(n)
		}
	}
	if isFaulty {
		s.submit()
	}
	for _, n := range s.nodes {
		if n.b != nil && !n.hangs {
			n.seen = s.now
			s.run(n)
			checkInvariants(s.t, n.b)
		}
	}
}

// toggle makes a node crash or hang, or return.
func (s *sim) toggle(n *simNode) {
	switch {
	case n.b == nil:
		s.boot(n)
	case n.hangs:
		n.hangs = false
		n.b.Woke(s.now)
	case s.rng.IntN(2) == 0:
		n.b = nil
	default:
		n.hangs = true
	}
}

func (s *sim) submit() {
	j := &simJob{id: protocol.NewCID(protocol.CodecDagCBOR, fmt.Append(nil, s.rng.Uint64())), deadline: s.start.Add(10 * time.Minute)}
	j.place = Place{Class: Class{byte(s.rng.IntN(classes))}, Copies: 3, Priority: int16(s.rng.IntN(3)), Since: s.now.UnixMicro()}
	j.place.Review = j.deadline.UnixMicro()
	switch s.rng.IntN(8) {
	case 0:
		j.begin = s.now.Add(time.Duration(1+s.rng.IntN(300)) * time.Second)
		j.place.Since = j.begin.UnixMicro()
	case 1:
		if len(s.inOrder) > 0 {
			j.after = s.inOrder[s.rng.IntN(len(s.inOrder))]
		}
	}
	s.jobs[j.id] = j
	s.inOrder = append(s.inOrder, j)
}

// members returns the nodes that the failure detector takes for alive.
func (s *sim) members() (ids []peer.ID) {
	for _, n := range s.nodes {
		if s.now.Sub(n.seen) < detectAfter {
			ids = append(ids, n.id)
		}
	}
	return ids
}

// leader returns the coordinator that acts for a loaded job.
func (s *sim) leader(j *simJob) peer.ID {
	for _, id := range scheduler.Stewards(j.id, 3, s.members()) {
		if slices.ContainsFunc(s.nodes, func(n *simNode) bool { return n.id == id && s.now.Sub(n.seen) < protocol.RankWait }) {
			return id
		}
	}
	return ""
}

func (s *sim) run(n *simNode) {
	n.b.SetMembers(s.now, s.members(), nil)
	n.b.Tick(s.now, s.now, protocol.RankWait)
	for _, j := range s.inOrder {
		if _, isStored := n.disk[j.id]; j.ended && isStored {
			delete(n.disk, j.id)
			delete(n.loaded, j.id)
			n.b.Remove(j.id)
		} else if !j.ended && !isStored {
			n.disk[j.id] = j.place
			n.loaded[j.id] = true
			n.b.Add(j.id, j.place)
		}
	}
	for _, id := range n.b.Awaited() {
		if s.jobs[id].ended {
			n.b.Ended(id)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(n.loaded)) {
		n.b.Report(s.now, id, s.need(n, s.jobs[id]))
	}
	for _, id := range n.b.Next(s.now, 1000).Load {
		n.loaded[id] = true
		n.b.Add(id, s.jobs[id].place)
	}
	s.work(n)
	s.park(n)
	for _, follower := range s.nodes {
		if follower.b != nil && !follower.hangs && slices.Contains(n.b.Followers(s.now), follower.id) {
			follower.b.Vouched(s.now, n.id)
		}
	}
}

func (s *sim) obstacle(j *simJob) (o scheduler.Obstacle) {
	if s.now.Before(j.begin) {
		o.Until = j.begin
	}
	if j.after != nil && !j.after.ended {
		o.After = []protocol.CID{j.after.id}
	}
	return o
}

func (s *sim) need(n *simNode, j *simJob) scheduler.Need {
	switch o := s.obstacle(j); {
	case !j.runsUntil.IsZero(), !s.now.Before(j.deadline):
		return scheduler.NeedsTime
	case !o.Until.IsZero() || len(o.After) > 0:
		return scheduler.NeedsChange
	case s.leader(j) != n.id:
		return scheduler.NeedsOthers
	}
	return scheduler.NeedsRoom
}

// work ends the node's jobs whose time is up, and starts the first one that it offers in each class.
func (s *sim) work(n *simNode) {
	first := map[Class]*entry{}
	for id := range n.loaded {
		j, e := s.jobs[id], n.b.entries[id]
		if !j.runsUntil.IsZero() && !s.now.Before(j.runsUntil) || !s.now.Before(j.deadline) {
			s.end(j)
		}
		mayStart := s.now.Sub(s.start) >= openAt && j.place.Class[0] != unrunnable && s.need(n, j) == scheduler.NeedsRoom
		if best := first[j.place.Class]; mayStart && e.state == seated && (best == nil || e.compare(best) < 0) {
			first[j.place.Class] = e
		}
	}
	for class := range byte(classes) {
		if e := first[Class{class}]; e != nil {
			s.checkOrder(n, e)
			s.jobs[e.id].runsUntil = s.now.Add(time.Duration(s.rng.IntN(8)) * step)
		}
	}
}

func (s *sim) end(j *simJob) {
	isBlocked := j.place.Class[0] == unrunnable
	for before := j.after; before != nil; before = before.after {
		isBlocked = isBlocked || before.place.Class[0] == unrunnable
	}
	if j.runsUntil.IsZero() && !isBlocked {
		s.t.Fatalf("a job that could run has reached its deadline: %+v", j)
	}
	j.ended = true
}

// checkOrder fails if a job that starts has passed one that could have. A job with a dependency enters its queue only
// after a visit.
func (s *sim) checkOrder(n *simNode, starting *entry) {
	for _, j := range s.inOrder {
		e := n.b.entries[j.id]
		isRival := e != nil && e.queue == starting.queue && j.after == nil && s.need(n, j) == scheduler.NeedsRoom
		if isRival && e.compare(starting) < 0 {
			s.t.Fatalf("at %v, node %s starts %+v before %+v", s.now.Sub(s.start), n.id, starting, e)
		}
	}
}

func (s *sim) park(n *simNode) {
	waiting := 0
	for _, id := range slices.Sorted(maps.Keys(n.loaded)) {
		j := s.jobs[id]
		need := s.need(n, j)
		isLeftToLeader := s.now.Sub(n.b.LastVouched(s.leader(j))) < protocol.RankWait
		isStray := !slices.Contains(scheduler.Stewards(id, 3, s.members()), n.id)
		isPassive := need == scheduler.NeedsOthers && (isLeftToLeader || isStray)
		if n.b.Postponed(id) || need == scheduler.NeedsChange || isPassive {
			m := &protocol.Manifest{RunUntil: j.deadline, Schedule: protocol.Schedule{Begin: j.begin}, Stages: []protocol.Stage{{}}}
			n.disk[id] = j.place.Parked(s.now, m, s.obstacle(j))
			n.b.Park(s.now, id, n.disk[id])
			delete(n.loaded, id)
		} else if need == scheduler.NeedsRoom && n.b.entries[id].state == seated {
			waiting++
		}
	}
	if waiting > classes*s.window {
		s.t.Fatalf("node %s offers %d jobs with a window of %d", n.id, waiting, s.window)
	}
}

// checkInvariants checks the counts and the indexes of a Backlog.
func checkInvariants(t *testing.T, b *Backlog) {
	t.Helper()
	parked, dormant := 0, 0
	for _, e := range b.entries {
		isInHeap := int(e.queueIndex) < e.queue.behind.Len() && e.queue.behind.entries[e.queueIndex] == e
		isInWindow := slices.ContainsFunc(e.queue.window, func(s seat) bool { return s.entry == e })
		if isInHeap != (e.state == queued) || isInWindow != (e.state == seated) || e.isParked && b.parked[e.parkedIndex] != e {
			t.Fatalf("%+v is in the heap: %v, and in the window: %v", e, isInHeap, isInWindow)
		}
		if e.isParked {
			parked++
		}
		if e.isDormant {
			dormant++
		}
	}
	if parked != b.Parked() || dormant != b.dormant {
		t.Fatalf("%d jobs are parked and %d dormant, but it counts %d and %d", parked, dormant, b.Parked(), b.dormant)
	}
}
