package scheduler

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// simNode drives the machines as a real node does. It keeps a ledger on disk and a view of the live
// members, and carries out effects.
type simNode struct {
	s     *sim
	id    peer.ID
	index int
	disk  *disk
	// flushed is the disk as of the last flush, or nil.
	flushed *disk

	up                       bool
	starts                   uint64 // the number of boots, which is also the boot ID
	portable                 bool
	coordinates              bool // at the start
	hangs                    time.Time
	awake                    time.Time             // when it started or last woke, by its own clock
	slept                    time.Duration         // in total
	sighted                  map[peer.ID]time.Time // when each node was last within reach
	draining, moving, paused bool
	offset                   time.Duration // of its clock
	drift                    float64
	speed                    float64 // the factor by which its tasks take longer
	view                     []peer.ID
	nodes                    []Node // of the view
	received                 int    // messages from other nodes

	plan        *Plan // nil until the node knows the job
	coordinator *Steward
	worker      *Worker
	courier     *Courier
	catalog     simCatalog
	clock       *Clock
	lies        time.Duration // the error in the times that it reports
	ended       bool
	settling    bool
	hasShed     bool
	checking    map[protocol.Key]bool
	running     map[protocol.Key]bool // false once it was told to stop
	spans       map[protocol.Key]*simSpan
}

// simHas is the capability of every node, and simNeeds the requirement of every task.
var simHas = protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}, Cores: 2, Memory: 1 << 40}

func simNeeds(protocol.Key) protocol.Needs { return protocol.Needs{} }

// needs returns a task's requirements, including whether another node may steal it.
func (n *simNode) needs(k protocol.Key) protocol.Needs {
	if n.s.resources || n.s.service != nil || n.s.lab != nil || n.s.defects != nil {
		return NeedsOf(n.s.m, k.Stage)
	}
	return protocol.Needs{Pinned: isOnce(n.s.m, k.Stage)}
}

// mine drops the tasks that only another node may run.
func (n *simNode) mine(tasks []protocol.Awarded) []protocol.Awarded {
	if n.s.mutation == anyoneBegins {
		return tasks
	}
	return slices.DeleteFunc(slices.Clone(tasks), func(t protocol.Awarded) bool { return !MayBegin(n.s.job, n.s.m, t.Task, n.id, n.starts) })
}

func (n *simNode) now() time.Time {
	d := n.s.now.Sub(n.s.start)
	return n.s.now.Add(n.offset + time.Duration(float64(d)*n.drift))
}

func (n *simNode) hung() bool { return n.hangs.After(n.s.now) }

// later schedules an action on this node, unless it restarts first. A hung node performs it when it
// resumes.
func (n *simNode) later(d time.Duration, do func()) {
	starts := n.starts
	var act func()
	act = func() {
		switch {
		case !n.up || n.starts != starts:
		case n.hung():
			n.s.after(n.hangs.Sub(n.s.now)+time.Microsecond, act)
		default:
			do()
		}
	}
	n.s.after(d, act)
}

func (n *simNode) every(d time.Duration, do func()) {
	n.later(d*3/4+n.s.upTo(d/2), func() {
		do()
		n.every(d, do)
	})
}

// exactlyEvery is like every without jitter, so it draws no random number.
func (n *simNode) exactlyEvery(d time.Duration, do func()) {
	n.later(d, func() {
		do()
		n.exactlyEvery(d, do)
	})
}

// boot starts the node from its disk, with a new boot ID.
func (n *simNode) boot() {
	n.starts++
	n.up, n.hangs, n.draining, n.moving, n.paused = true, time.Time{}, false, false, false
	n.plan, n.coordinator, n.ended, n.settling = nil, nil, false, false
	n.hasShed = false
	n.worker, n.courier = NewWorkerWith(n.has(), rand.New(rand.NewPCG(n.s.seed, uint64(n.index)+100*n.starts+50))), NewCourier(1000*n.starts)
	n.checking, n.running = map[protocol.Key]bool{}, map[protocol.Key]bool{}
	n.clock, n.spans = NewClock(), map[protocol.Key]*simSpan{}
	n.awake, n.sighted = n.now(), map[peer.ID]time.Time{}
	n.catalog = simCatalog{}
	n.s.outcomes.started(n)
	n.look()
	if len(n.disk.receipts)+len(n.disk.facts) > 0 {
		n.know()
	}
	if n.s.lab == nil {
		n.every(25*time.Millisecond, n.tick)
		n.exactlyEvery(time.Second, n.reconcile)
	} else { // its jobs take minutes
		n.every(100*time.Millisecond, n.tick)
		n.every(time.Second, n.reconcile)
	}
	n.every(protocol.PingEvery, n.ping)
	n.every(time.Second, n.look)
	n.every(protocol.DigestEvery, n.announce)
	if n.s.life != nil {
		n.every(time.Second, n.sweep)
		n.every(2*time.Second, n.release)
	}
}

// wake tells the machines that the node has just resumed.
func (n *simNode) wake(slept time.Duration) {
	n.awake = n.now()
	if n.s.mutation != sleepKeepsRank {
		n.worker.Woke(n.now(), slept)
	}
	if n.coordinator != nil {
		n.perform(n.coordinator.Woke(n.now()))
	}
}

// know loads the job on this node, with any state on its disk.
func (n *simNode) know() {
	if n.plan != nil || n.lifeOver() {
		return
	}
	n.plan = NewPlan(n.s.job, n.s.m)
	if n.s.mutation == noQuorum {
		n.plan.votes.quorums.policy = &protocol.Policy{}
	}
	if n.s.mutation == keepLowest {
		n.plan.Ledger.preference = nil
	}
	n.coordinator = NewSteward(n.plan, n.id, rand.New(rand.NewPCG(n.s.seed, uint64(n.index)+100*n.starts)))
	n.coordinator.SetClock(n.clock)
	if n.s.lab != nil && n.s.mutation != noGraceAtStart {
		n.coordinator.SetAwake(n.awake)
	}
	n.s.outcomes.loaded(n)
	n.look()
	n.add(n.s.byStage(n.disk.receipts), n.disk.facts)
	n.announce()
}

// inform tells the coordinator which nodes are live. In some scenarios, every node believes that it
// ranks first.
func (n *simNode) inform() {
	nodes := n.nodes
	if n.s.lab != nil {
		nodes = n.withMissing()
	}
	n.perform(n.coordinator.SetNodes(n.now(), nodes))
	if n.s.everyone {
		others := slices.DeleteFunc(Stewards(n.s.job, len(n.view), n.view), func(id peer.ID) bool { return id == n.id })
		n.coordinator.role.coordinators = append([]peer.ID{n.id}, lists.First(n.s.m.Copies-1, others)...)
	}
}

// look updates the view to the nodes that are reachable from this side of a partition. One-way cuts
// are not detected.
func (n *simNode) look() {
	s := n.s
	n.view = nil
	s.each(up, func(x *simNode) {
		if !s.knows(n, x) {
			return
		}
		seen := s.net.side[x.id] == s.net.side[n.id] && (s.blind || !x.hung())
		if s.randomViews && s.now.Before(s.lastFault) {
			seen = seen && s.rng.IntN(2) == 0
		}
		if seen || x == n {
			n.view = append(n.view, x.id)
		}
	})
	if s.lab != nil {
		n.view = n.lingering(n.view)
	}
	if n.plan == nil {
		return
	}
	n.nodes = nil
	for _, id := range n.view {
		running, queued := s.nodes[id].worker.Load()
		n.nodes = append(n.nodes, Node{
			Boot: s.nodes[id].starts, Load: running + queued, ID: id, Slots: 2, Has: s.nodes[id].has(),
			Draining: s.nodes[id].draining, Paused: s.nodes[id].paused, Rate: s.knownRate(), Capacity: s.nodes[id].capacity(),
			Portable: s.nodes[id].portable && s.mutation != allStationary,
		})
	}
	s.noteState(n.coordinator, n.now())
	before := n.coordinator.Stewards()
	if n.inform(); !slices.Equal(before, n.coordinator.Stewards()) {
		n.announce()
	}
}

func (n *simNode) tick() {
	if (n.plan == nil || n.ended) && n.worker.Waiting() {
		n.perform(n.worker.Tick(n.now(), n.id, nil, n.has()))
	}
	if n.plan == nil {
		return
	}
	if !n.ended {
		n.mutateTick()
		n.perform(n.worker.SetRoom(n.whyFull()))
		if needsTick(n.coordinator, n.now()) {
			n.perform(n.coordinator.Tick(n.now()))
		}
		n.perform(n.worker.Tick(n.now(), n.id, n.nodes, n.has()))
	}
	if n.s.mutation != neverResend {
		n.perform(n.courier.Tick(n.now(), func(protocol.CID) []peer.ID { return n.coordinator.Stewards() }))
	}
}

// add merges receipts and facts into the ledger, in memory and on disk.
func (n *simNode) add(receipts []protocol.SignedReceipt, facts []protocol.Signed) {
	was, epoch := n.plan.Ended(), n.plan.Ledger.Epoch()
	for _, f := range facts {
		open := opened[protocol.Fact](n.s, f.Body)
		if n.plan.AddFact(f, open) {
			n.disk.fact(f)
			if open.Kind == protocol.Stopped && !n.ended {
				n.perform(n.worker.Unqueue(n.s.job))
				n.spread(protocol.Stopped)
			}
			if open.Run == nil {
				continue
			}
			n.coordinator.FailedRun(n.now(), open.By, open.Run)
		}
	}
	for _, r := range receipts {
		open := opened[protocol.Receipt](n.s, r.Body)
		before, _ := n.plan.Result(open.Task)
		if r.Block != nil {
			n.disk.blocks[open.Result] = true
		}
		n.s.seen.offered(n, open)
		if n.plan.AddReceipt(r, open) {
			n.disk.receipt(r)
			n.lifeGrows()
			n.perform(n.coordinator.Received(n.now(), open))
		}
		n.mutateAdd(open, before)
		n.s.seen.verified(n, open.Task)
	}
	if n.plan.Ledger.Epoch() > epoch {
		n.coordinator.Reopened(n.now())
	}
	n.perform(n.coordinator.Object(n.now(), n))
	switch end := n.plan.Ended(); {
	case end == nil && n.ended:
		n.reopen()
	case end == nil:
		n.perform(n.coordinator.Tick(n.now()))
	case !n.ended:
		n.end()
	default:
		n.amend(was)
	}
	n.s.outcomes.observe(n)
}

// end handles the job's end, and tells the nodes that work on it.
func (n *simNode) end() {
	n.perform(n.coordinator.Tick(n.now()))
	n.ended = true
	n.perform(n.worker.Drop(n.s.job))
	n.spread(n.plan.Ended().Kind)
	n.amend(n.plan.Ended())
}

// spread sends the facts of one kind to the nodes that work on the job.
func (n *simNode) spread(kind protocol.FactKind) {
	ends := n.plan.Ledger.Stated(kind)
	for _, id := range n.coordinator.Involved() {
		if id != n.id {
			n.s.send(n, id, &protocol.Done{Job: n.s.job, Facts: ends})
		}
	}
}

// byStage returns receipts in the order in which a node loads them from its disk.
func (s *sim) byStage(receipts []protocol.SignedReceipt) []protocol.SignedReceipt {
	return slices.SortedStableFunc(slices.Values(receipts), func(a, b protocol.SignedReceipt) int {
		return opened[protocol.Receipt](s, a.Body).Task.Stage - opened[protocol.Receipt](s, b.Body).Task.Stage
	})
}

// opened decodes a signed body, with a cache shared by all nodes.
func opened[T any](s *sim, body []byte) *T {
	if open, known := s.opens[string(body)]; known {
		return open.(*T)
	}
	open := new(T)
	if err := protocol.Decode(body, open); err != nil {
		panic(err)
	}
	s.opens[string(body)] = open
	return open
}

// state signs the facts of one decision together, as a node does. Each would otherwise cause a tick that repeats the rest.
func (n *simNode) state(facts ...protocol.Fact) {
	if n.plan == nil {
		return
	}
	var signed []protocol.Signed
	for _, f := range facts {
		f.Job, f.By, f.At = n.s.job, n.id, n.now()
		if n.s.lab != nil {
			n.s.lab.stated(n, &f)
		}
		signed = append(signed, protocol.Signed{Body: protocol.Encode(f)})
	}
	n.tell(nil, signed)
}

// tell adds receipts and facts to this node's ledger and sends them to the other coordinators.
func (n *simNode) tell(receipts []protocol.SignedReceipt, facts []protocol.Signed) {
	if n.plan == nil {
		return
	}
	n.add(receipts, facts)
	for _, d := range Batches(n.s.job, receipts, facts) {
		others := slices.DeleteFunc(slices.Clone(n.coordinator.Stewards()), func(id peer.ID) bool { return id == n.id })
		n.perform(n.courier.Post(n.now(), d, others))
	}
}
