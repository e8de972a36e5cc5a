package consensus

import (
	"container/heap"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

const (
	token = "AAAAAAAAAAAAAAAAAAAAAAAAAA"
	// rpcTimeout is when a call whose request or response was lost fails.
	rpcTimeout = time.Second
)

// sim runs the machines of several nodes in virtual time, on a network that loses, duplicates, delays
// and reorders messages.
type sim struct {
	t      *testing.T
	rnd    *rand.Rand
	now    time.Time
	events eventQueue
	count  int

	nodes []*simNode
	first Config
	// faultRate is the share of messages that are lost, of those that are duplicated, and of those that
	// are delayed by seconds.
	faultRate float64
	// intercept, if not nil, is called before a node serves a request. It may change or drop it.
	intercept func(from, to *simNode, q *Request) (deliver bool)

	epochs    map[uint64]Config // as they were installed
	violation string            // of an invariant
}

type simNode struct {
	id       peer.ID
	file     []byte // nil without a record
	promised protocol.Stamp
	known    Config // the newest epoch that its client has seen
	skew     time.Duration
	boot     int
	down     bool
	side     int // of a partition
	standing Standing
}

func (n *simNode) record() *Record {
	if n.file == nil {
		return nil
	}
	r, err := DecodeRecord(n.file)
	if err != nil {
		panic(err)
	}
	return r
}

// newSim creates a register on the first nodes.
func newSim(t *testing.T, seed uint64, nodes, replicas int) *sim {
	s := &sim{t: t, rnd: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), epochs: map[uint64]Config{}}
	var ids []peer.ID
	for i := range nodes {
		ids = append(ids, peer.ID(fmt.Sprintf("\x00\x02%02d", i))) // the shortest valid ID
	}
	s.first = First(ids[0], ids[:replicas])
	for i, id := range ids {
		n := &simNode{id: id, known: s.first, skew: s.upTo(3 * time.Second)}
		if i < replicas {
			n.file = (&Record{Config: s.first}).Encode()
		}
		s.nodes = append(s.nodes, n)
	}
	return s
}

func (s *sim) node(id peer.ID) *simNode {
	return s.nodes[slices.IndexFunc(s.nodes, func(n *simNode) bool { return n.id == id })]
}

// newest returns the last epoch that any node has installed.
func (s *sim) newest() Config {
	if len(s.epochs) == 0 {
		return s.first
	}
	return s.epochs[slices.Max(slices.Collect(maps.Keys(s.epochs)))]
}

func (s *sim) upTo(d time.Duration) time.Duration { return time.Duration(s.rnd.Int64N(int64(d))) }

func (s *sim) after(d time.Duration, f func()) {
	s.count++
	heap.Push(&s.events, event{s.now.Add(d), s.count, f})
}

// runFor advances the time.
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

// kill ends a node's machines, and erases its memory.
func (s *sim) kill(n *simNode) {
	n.down, n.promised, n.known = true, protocol.Stamp{}, s.first
	n.boot++
}

func (s *sim) env(n *simNode) Env {
	return Env{Self: n.id, Token: token, Clock: func() time.Time { return s.now.Add(n.skew) }, Rand: s.rnd}
}

// start runs a machine on a node. It calls done once, with false if the node was killed first.
func (s *sim) start(n *simNode, m Machine, done func(ended bool)) {
	boot, over := n.boot, false
	var step func(func() []*Call)
	step = func(f func() []*Call) {
		if over {
			return
		}
		if n.boot != boot {
			over = true
			done(false)
			return
		}
		for _, call := range f() {
			s.call(n, call, func(r *Response) { step(func() []*Call { return m.Answered(s.now, call, r) }) })
		}
		if over = m.Ended(); over {
			done(true)
		}
	}
	var tick func()
	tick = func() {
		step(func() []*Call { return m.Tick(s.now) })
		if !over {
			s.after(25*time.Millisecond, tick)
		}
	}
	tick()
}

// finish runs a machine to its end.
func (s *sim) finish(n *simNode, m Machine) {
	done := false
	s.start(n, m, func(bool) { done = true })
	s.runUntil(&done)
}

// call answers once, with nil after a timeout.
func (s *sim) call(from *simNode, c *Call, answer func(*Response)) {
	answered := false
	once := func(r *Response) {
		if !answered {
			answered = true
			answer(r)
		}
	}
	s.after(rpcTimeout, func() { once(nil) })
	if c.To != Members {
		s.exchange(from, s.node(c.To), *c.Request, once)
		return
	}
	found := responses{}
	for _, to := range s.nodes {
		s.exchange(from, to, *c.Request, func(r *Response) { found[to.id] = r })
	}
	s.after(100*time.Millisecond, func() { once(&Response{Config: new(found.newest(s.first))}) })
}

func (s *sim) exchange(from, to *simNode, q Request, answer func(*Response)) {
	s.transmit(from, to, func() {
		if s.intercept != nil && !s.intercept(from, to, &q) || to.down {
			return
		}
		r := s.serve(from, to, &q)
		s.transmit(to, from, func() { answer(r) })
	})
}

func (s *sim) transmit(from, to *simNode, deliver func()) {
	faulty := func() bool { return from != to && s.rnd.Float64() < s.faultRate }
	if from.side != to.side || faulty() {
		return
	}
	delay := s.upTo(20 * time.Millisecond)
	if faulty() {
		delay = s.upTo(3 * time.Second)
	}
	s.after(delay, deliver)
	if faulty() {
		s.after(s.upTo(20*time.Second), deliver)
	}
}

// serve does what a node does around an Acceptor, and checks the invariants of records.
func (s *sim) serve(from, n *simNode, q *Request) *Response {
	before := n.record()
	a := Acceptor{Self: n.id, Now: s.now, NewSeat: s.rnd.Uint64() | 1, Record: n.record(), Promised: n.promised}
	r, err := a.Serve(Sender{ID: from.id, Works: true, Stores: true}, q)
	if err != nil {
		return nil
	}
	n.promised = a.Promised
	if !a.Changed {
		return r
	}
	n.file = nil
	if a.Record == nil {
		return r
	}
	n.file = a.Record.Encode()
	c := a.Record.Config
	if before != nil && c.Epoch < before.Config.Epoch {
		s.violation = fmt.Sprintf("a record went back from epoch %d to %d", before.Config.Epoch, c.Epoch)
	}
	if other, known := s.epochs[c.Epoch]; known && !other.equal(c) {
		s.violation = fmt.Sprintf("epoch %d is both %v and %v", c.Epoch, other, c)
	}
	s.epochs[c.Epoch] = c
	return r
}

// view returns the standings that the test has set, and the live nodes that stay as candidates.
func (s *sim) view() View {
	v := View{Standings: map[peer.ID]Standing{}}
	for _, n := range s.nodes {
		v.Standings[n.id] = n.standing
		if !n.down && n.standing == Staying {
			v.Storing = append(v.Storing, n.id)
		}
	}
	return v
}

// upkeep returns an Upkeep for a node, or nil if it cannot run one.
func (s *sim) upkeep(n *simNode, v View) *Upkeep {
	if n.down || n.file == nil || n.record().Role == Tombstone {
		return nil
	}
	return NewUpkeep(s.env(n), n.record(), v)
}

type event struct {
	at    time.Time
	order int
	do    func()
}

type eventQueue []event

func (q eventQueue) Len() int      { return len(q) }
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(e any)   { *q = append(*q, e.(event)) }

func (q eventQueue) Less(i, j int) bool {
	if q[i].at.Equal(q[j].at) {
		return q[i].order < q[j].order
	}
	return q[i].at.Before(q[j].at)
}

func (q *eventQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
