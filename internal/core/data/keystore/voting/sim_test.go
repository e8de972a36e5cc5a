package voting

import (
	"container/heap"
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// sim runs nodes in virtual time. Each routine of a node is a coroutine, and only one runs at a time.
type sim struct {
	rnd     *rand.Rand
	now     time.Time
	events  eventQueue
	serial  int
	current *routine

	nodes []*simNode
	// faultRate is the share of messages that are lost, of those that are duplicated, and of those that are delayed by
	// seconds.
	faultRate float64
	cut       map[[2]*simNode]bool // the links that carry nothing, by sender and receiver
	detection time.Duration        // bounds the time in which a node notices that another has failed or returned
	sent      int
	rowsSent  int

	epochs    map[Epoch]*Config
	violation error
}

// simNode is a machine. Its run is nil while it is down.
type simNode struct {
	id     peer.ID
	name   string
	disk   *simDisk
	legacy rowMap // not nil if an earlier release has used the disk
	run    *run

	portable, removed bool
	knows             func(*simNode) bool // nil if it knows all members
	skew              time.Duration
	delay             time.Duration // of each flush
	thawAt            time.Time
}

// run is one boot of a node. It implements World.
type run struct {
	*sim
	self     *simNode
	boot     uint64
	voter    *Voter
	node     *Node
	view     *View
	routines []*routine
	loops    []*routine // those that wait for work
	asking   []func()   // lets each Ask look whether it is over
}

type routine struct {
	run     *run
	next    func() (struct{}, bool)
	stop    func()
	yield   func(struct{}) bool
	waits   int // counts its waits, so that an old timer does not end a later one
	hasWork bool
	isIdle  bool
}

// killed unwinds the routines of a node that has stopped.
type killed struct{}

// newSim starts one node for each letter. Capital letters are laptops.
func newSim(seed uint64, names string, prepare func(*sim)) *sim {
	s := &sim{rnd: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), cut: map[[2]*simNode]bool{}, epochs: map[Epoch]*Config{}}
	s.detection = 1500 * time.Millisecond
	for i, name := range names {
		s.nodes = append(s.nodes, &simNode{
			id:   peer.ID(fmt.Sprintf("\x00\x02%02d", i)), // the shortest valid ID
			name: string(name | ' '), portable: name < 'a', disk: newDisk(image{rowMap: rowMap{}}, s.rnd.Uint64()),
		})
	}
	if prepare != nil {
		prepare(s)
	}
	for _, n := range s.nodes {
		s.start(n)
	}
	for _, n := range s.nodes {
		n.run.view = n.run.look()
	}
	return s
}

func (s *sim) close() {
	for _, n := range s.nodes {
		s.kill(n)
	}
}

func (s *sim) nodeOf(id peer.ID) *simNode {
	return s.nodes[slices.IndexFunc(s.nodes, func(n *simNode) bool { return n.id == id })]
}

func (s *sim) namesOf(ids []peer.ID) (names string) {
	for _, id := range ids {
		names += s.nodeOf(id).name
	}
	return names
}

func (s *sim) upTo(d time.Duration) time.Duration { return time.Duration(s.rnd.Int64N(int64(d))) }

func (s *sim) after(d time.Duration, do func()) {
	s.serial++
	heap.Push(&s.events, event{s.now.Add(d), s.serial, do})
}

// after is like that of sim, but waits while the node is frozen, and does nothing once the run has ended.
func (r *run) after(d time.Duration, do func()) {
	r.sim.after(d, func() {
		switch {
		case r.self.run != r:
		case r.now.Before(r.self.thawAt):
			r.after(r.self.thawAt.Sub(r.now), do)
		default:
			do()
		}
	})
}

func (s *sim) runFor(d time.Duration) {
	done := false
	s.after(d, func() { done = true })
	s.runUntil(&done)
}

func (s *sim) runUntil(done *bool) {
	for !*done {
		e := heap.Pop(&s.events).(event)
		s.now = e.at
		e.do()
	}
}

// do runs a routine on a node, and returns when it has.
func (s *sim) do(n *simNode, f func(*run)) {
	done, r := false, n.run
	r.spawn(func() {
		defer func() { done = true }()
		f(r)
	})
	s.runUntil(&done)
}

func (s *sim) start(n *simNode) {
	r := &run{sim: s, self: n, boot: s.rnd.Uint64() | 1}
	var err error
	r.voter, err = OpenVoter(VoterConfig{
		ID: n.id, Boot: r.boot, Disk: n.disk, Legacy: n.legacy, Upgraded: n.legacy != nil, Wake: r.wake, Changed: r.checkEpoch,
	})
	if err != nil {
		panic(err)
	}
	n.run, r.node = r, NewNode(r.voter, r)
	r.view = r.look()
	s.changed()

	sweepAt := s.now.Add(SweepEvery)
	r.loop(r.node.Announce)
	r.loop(func(ctx context.Context) time.Duration {
		if !s.now.Before(sweepAt) {
			sweepAt = s.now.Add(SweepEvery)
			_ = r.node.Sweep()
		}
		wait, _ := r.node.Upkeep(ctx)
		return min(wait, sweepAt.Sub(s.now))
	})
}

// checkEpoch notes a violation if two nodes know different voters for one epoch. The voter's lock is held.
func (r *run) checkEpoch() {
	c := r.voter.standing.Known
	if c == nil {
		return
	}
	if other := r.epochs[c.Epoch]; other != nil && !slices.Equal(other.Voters, c.Voters) {
		r.violation = fmt.Errorf("epoch %v has two sets of voters", c.Epoch)
	}
	r.epochs[c.Epoch] = c
}

func (s *sim) kill(n *simNode) {
	r := n.run
	if r == nil {
		return
	}
	n.run, n.thawAt = nil, time.Time{}
	for _, routine := range r.routines {
		routine.stop()
	}
	s.changed()
}

func (s *sim) losePower(n *simNode) {
	s.kill(n)
	n.disk.losePower(s.rnd.IntN(len(n.disk.unflushed) + 1))
}

func (s *sim) freeze(n *simNode, d time.Duration) {
	n.thawAt = s.now.Add(d)
	s.changed()
	s.after(d, s.changed)
}

// changed lets each node notice a change of the network, sooner or later.
func (s *sim) changed() {
	for _, n := range s.nodes {
		if r := n.run; r != nil {
			r.after(s.upTo(s.detection), func() {
				r.view = r.look()
				r.wake()
			})
		}
	}
}

func (r *run) look() *View {
	removed := map[peer.ID]bool{}
	v := &View{IsWhole: true, IsRemoved: func(id peer.ID) bool { return removed[id] }}
	for _, n := range r.nodes {
		removed[n.id] = n.removed
		if n.removed || r.self.knows != nil && !r.self.knows(n) {
			continue
		}
		isLinked := !r.cut[[2]*simNode{r.self, n}] && !r.cut[[2]*simNode{n, r.self}]
		m := Member{ID: n.id, Stores: true, Portable: n.portable}
		if n.run != nil && isLinked && !r.now.Before(n.thawAt) {
			m.IsAlive, m.Boot = true, n.run.boot
		}
		v.Members = append(v.Members, m)
	}
	return v
}

func (r *run) spawn(f func()) *routine {
	rt := &routine{run: r}
	rt.next, rt.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if p := recover(); p != nil && p != (killed{}) {
				panic(p)
			}
		}()
		rt.yield = yield
		f()
	})
	r.routines = append(r.routines, rt)
	rt.resumeAfter(0)
	return rt
}

// resumeAfter ends the routine's present wait, unless something else does so earlier.
func (rt *routine) resumeAfter(d time.Duration) {
	wait := rt.waits
	rt.run.after(d, func() {
		if rt.waits == wait {
			rt.waits++
			rt.run.current = rt
			rt.next()
		}
	})
}

func (rt *routine) block() {
	if !rt.yield(struct{}{}) {
		panic(killed{})
	}
}

// loop calls step as a node's service does.
func (r *run) loop(step func(context.Context) time.Duration) {
	r.loops = append(r.loops, r.spawn(func() {
		for rt := r.current; ; {
			rt.hasWork = false
			wait := step(context.Background())
			if rt.hasWork {
				wait = 0
			}
			if wait != Idle {
				rt.resumeAfter(max(wait, time.Microsecond))
			}
			rt.isIdle = true
			rt.block()
			rt.isIdle = false
		}
	}))
}

func (r *run) wake() {
	for _, look := range r.asking {
		r.after(0, look)
	}
	r.asking = nil
	for _, rt := range r.loops {
		rt.hasWork = true
		if rt.isIdle {
			rt.resumeAfter(0)
		}
	}
}

func (r *run) Now() time.Time   { return r.now }
func (r *run) Clock() time.Time { return r.now.Add(r.self.skew) }
func (r *run) Random() uint64   { return r.rnd.Uint64() }
func (r *run) View() *View      { return r.view }

// HeardFrom counts the failure detector's probes, to which any running node responds at once.
func (r *run) HeardFrom(id peer.ID) time.Time {
	n := r.nodeOf(id)
	if n.run == nil || r.cut[[2]*simNode{n, r.self}] || r.now.Before(n.thawAt) {
		return time.Time{}
	}
	return r.now
}

func (r *run) Verify(context.Context, peer.ID, []protocol.Row) error { return nil }

func (r *run) Sign(e *protocol.Entry) (protocol.Signed, error) {
	return protocol.Signed{Body: protocol.Encode(e)}, nil
}

func (r *run) Sleep(_ context.Context, d time.Duration) bool {
	rt := r.current
	rt.resumeAfter(d)
	rt.block()
	return true
}

func (r *run) Ask(_ context.Context, to []peer.ID, q *Request, wait time.Duration, isEnough func(Responses) bool) Responses {
	rt, rs, isWaiting := r.current, Responses{}, true
	isOver := func() bool { return len(rs) == len(to) || isEnough != nil && isEnough(rs) }
	end := func() {
		if isWaiting && isOver() {
			isWaiting = false
			rt.resumeAfter(0)
		}
	}
	var onWake, onTick func()
	onWake = func() {
		if end(); isWaiting {
			r.asking = append(r.asking, onWake)
		}
	}
	onTick = func() {
		if end(); isWaiting {
			r.after(AskTick, onTick)
		}
	}
	if isEnough != nil && !isOver() {
		r.asking = append(r.asking, onWake)
		r.after(AskTick, onTick)
	}
	for _, id := range to {
		complete := func(response *Response) {
			if _, isComplete := rs[id]; isWaiting && !isComplete {
				rs[id] = response
				end()
			}
		}
		r.call(r.nodeOf(id), q, complete)
		r.after(wait, func() { complete(nil) })
	}
	if !isOver() {
		rt.block()
	}
	isWaiting = false
	return rs
}

// call delivers a request and its response, as the transport does.
func (r *run) call(to *simNode, q *Request, complete func(*Response)) {
	r.sent++
	known := r.voter.Known()
	r.transmit(r.self, to, func(server *run) {
		server.voter.Learn(known)
		response, err := server.voter.Serve(r.self.id, carry(r.sim, q))
		if err != nil || !response.Answers(q) {
			r.violation = fmt.Errorf("request %d has failed: %v", q.Op, err)
			return
		}
		if to != r.self {
			r.rowsSent += len(response.Rows)
		}
		server.after(to.delay+r.upTo(2*time.Millisecond), func() {
			known := server.voter.Known()
			if server.voter.Flush() != nil {
				return
			}
			r.transmit(to, r.self, func(client *run) {
				if client == r {
					r.voter.Learn(known)
					complete(carry(r.sim, response))
				}
			})
		})
	})
}

// carry passes some messages through their encoding. All would take most of a simulation's time.
func carry[M any](s *sim, message *M) *M {
	if s.serial%8 != 0 {
		return message
	}
	decoded := new(M)
	if err := protocol.DecodeMessageInto(protocol.Encode(message), decoded); err != nil {
		s.violation = err
	}
	return decoded
}

// transmit calls deliver on the run that a node has when a message arrives.
func (s *sim) transmit(from, to *simNode, deliver func(*run)) {
	isFaulty := func() bool { return from != to && s.rnd.Float64() < s.faultRate }
	if s.cut[[2]*simNode{from, to}] || isFaulty() {
		return
	}
	for again := true; again; again = isFaulty() {
		delay := s.upTo(10 * time.Millisecond)
		if isFaulty() {
			delay = s.upTo(30 * time.Second)
		}
		s.after(delay, func() {
			if r := to.run; r != nil {
				r.after(0, func() { deliver(r) })
			}
		})
	}
}

type event struct {
	at     time.Time
	serial int
	do     func()
}

type eventQueue []event

func (q eventQueue) Len() int      { return len(q) }
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(e any)   { *q = append(*q, e.(event)) }

func (q eventQueue) Less(i, j int) bool {
	return q[i].at.Before(q[j].at) || q[i].at.Equal(q[j].at) && q[i].serial < q[j].serial
}

func (q *eventQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
