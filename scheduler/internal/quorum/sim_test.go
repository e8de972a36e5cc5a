package quorum

import (
	"container/heap"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// accessSim simulates nodes that replicate and access one entry in virtual time. Messages are
// delayed and lost, and nodes crash and forget their promises.
type accessSim struct {
	t     *testing.T
	rnd   *rand.Rand
	now   time.Time
	queue accessEvents
	seq   int
	nodes map[peer.ID]*accessNode
	ids   []peer.ID
	loss  float64
	side  func(id peer.ID) int // the node's side of a partition
	alive func(of peer.ID) []peer.ID
	ops   []porcupine.Operation

	refused int // entries refused by full disks

	portables    rendezvous.Portables
	losesMirrors bool // every AskMirror is lost
	readOnly     bool // reads are by nodes that may not write
	mutation     mutation
	clients      int // that have run so far
}

type accessNode struct {
	id       peer.ID
	signed   protocol.Signed
	entry    *protocol.Entry
	promises *Promises
	young    time.Time // until when its lost promises matter
	skew     time.Duration
	full     bool // it stores no entries
}

type accessEvent struct {
	at  time.Time
	seq int
	do  func()
}

type accessEvents []accessEvent

func (e accessEvents) Len() int { return len(e) }
func (e accessEvents) Less(i, j int) bool {
	return e[i].at.Before(e[j].at) || e[i].at.Equal(e[j].at) && e[i].seq < e[j].seq
}
func (e accessEvents) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *accessEvents) Push(x any)   { *e = append(*e, x.(accessEvent)) }
func (e *accessEvents) Pop() any {
	old := *e
	last := old[len(old)-1]
	*e = old[:len(old)-1]
	return last
}

var accessName = protocol.EntryName{Space: protocol.SpaceValues, Key: "k"}

func newAccessSim(t *testing.T, seed uint64, n int) *accessSim {
	s := &accessSim{t: t, rnd: rand.New(rand.NewPCG(seed, 1)), now: time.Unix(1_800_000_000, 0), nodes: map[peer.ID]*accessNode{}}
	for i := range n {
		id := peer.ID(fmt.Sprintf("\x00\x02%02d", i)) // the shortest valid ID
		s.ids = append(s.ids, id)
		s.nodes[id] = &accessNode{id: id, promises: NewPromises(), skew: time.Duration(s.rnd.IntN(2000)-1000) * time.Millisecond}
	}
	s.side = func(peer.ID) int { return 0 }
	s.alive = func(peer.ID) []peer.ID { return s.ids }
	return s
}

func (s *accessSim) after(d time.Duration, do func()) {
	s.seq++
	heap.Push(&s.queue, accessEvent{s.now.Add(d), s.seq, do})
}

func (s *accessSim) run() {
	for len(s.queue) > 0 {
		e := heap.Pop(&s.queue).(accessEvent)
		s.now = e.at
		e.do()
	}
}

func (s *accessSim) delay() time.Duration {
	switch s.rnd.IntN(20) {
	case 0:
		return time.Duration(s.rnd.IntN(3000)) * time.Millisecond
	case 1, 2:
		return time.Duration(s.rnd.IntN(200)) * time.Millisecond
	}
	return time.Duration(s.rnd.IntN(5)) * time.Millisecond
}

// deliver delivers a message to a node, unless it is lost.
func (s *accessSim) deliver(from, to peer.ID, do func()) {
	if s.rnd.Float64() < s.loss {
		return
	}
	s.after(s.delay(), func() {
		if s.side(from) == s.side(to) {
			do()
		}
	})
}

// serve returns a node's reply to a request.
func (n *accessNode) serve(now time.Time, a effect.Ask) *protocol.Told {
	now = now.Add(n.skew)
	told := &protocol.Told{Young: now.Before(n.young)}
	var current protocol.Stamp
	if n.entry != nil {
		current = n.entry.Stamp
		told.Entries = []protocol.Signed{n.signed}
	}
	switch a.Question {
	case AskFree:
		n.promises.Free(a.Name, a.Ballot)
	case AskPromise:
		held := n.promises.Promise(now, a.Name, a.Ballot, current)
		told.Promised = &held
	case AskAccept, AskCopy, AskMirror:
		if held := n.promises.Held(now, a.Name); !held.IsZero() {
			told.Promised = &held
		}
		superseded := a.Question == AskMirror && a.Ballot.Compare(current) <= 0
		if superseded || n.promises.Takes(now, a.Name, a.Ballot, a.Question == AskAccept) {
			n.keep(a.Entry)
			told.Promised = &a.Ballot
		}
		told.Entries = nil
	}
	return told
}

func (n *accessNode) keep(signed protocol.Signed) {
	e, err := protocol.ReadEntry(signed)
	if err != nil {
		panic(err)
	}
	if n.entry == nil || e.Replaces(signed.Body, n.entry, n.signed.Body) {
		n.entry, n.signed = e, signed
	}
}

// access runs an Access to completion and then calls ended.
func (s *accessSim) access(by peer.ID, change Change, ended func(*protocol.Entry, error)) *Access {
	sign := func(e *protocol.Entry) (protocol.Signed, error) {
		return protocol.Signed{Body: protocol.Encode(e)}, nil
	}
	skew := s.nodes[by].skew
	a := NewAccess(accessName, 3, by, rendezvous.Keepers(accessName.Bucket(), s.alive(by)), change, sign, func() time.Time { return s.now.Add(skew) }, s.rnd)
	if s.mutation != noMirror && (s.mutation != readsAlone || change != nil) {
		a.RequireStationary(s.portables)
	}
	readOnly := s.readOnly && change == nil
	if readOnly {
		a.ReadOnly()
	}
	var perform func([]effect.Effect)
	perform = func(effects []effect.Effect) {
		for _, e := range effects {
			ask := e.(effect.Ask)
			s.checkMirrored(a, ask)
			if readOnly && (ask.Question == AskPromise || ask.Question == AskAccept) {
				s.t.Errorf("a node that may not write sends a request to %s", ask.Question)
			}
			if ask.Question == AskMirror && s.mutation == readsKeepQuiet && change == nil {
				perform(a.Answered(s.now.Add(skew), effect.Reply{Ask: ask, Told: &protocol.Told{Promised: &ask.Ballot}}))
				continue
			}
			if ask.Question == AskMirror && s.losesMirrors {
				continue
			}
			s.deliver(by, ask.To, func() {
				if s.nodes[ask.To].full && ask.Question != AskLook && ask.Question != AskPromise && ask.Question != AskConsult {
					s.refused++
					r := effect.Reply{Ask: ask, Refused: "its disk is full", Full: true}
					s.deliver(ask.To, by, func() { perform(a.Answered(s.now.Add(skew), r)) })
					return
				}
				told := s.nodes[ask.To].serve(s.now, ask)
				if s.mutation == neverConsults && ask.Question == AskConsult {
					told.Entries = nil
				}
				r := effect.Reply{Ask: ask, Told: told}
				if ask.Question == AskCopy && (told.Promised == nil || *told.Promised != ask.Ballot) {
					r.Refused = "it has promised otherwise"
				}
				s.deliver(ask.To, by, func() { perform(a.Answered(s.now.Add(skew), r)) })
			})
		}
	}
	var tick func()
	tick = func() {
		perform(a.Tick(s.now.Add(skew)))
		if a.Ended() {
			for _, free := range a.Free() {
				s.deliver(by, free.To, func() { s.nodes[free.To].serve(s.now, free) })
			}
			ended(a.Result())
			return
		}
		s.after(5*time.Millisecond, tick)
	}
	tick()
	return a
}

type accessInput struct {
	op          string // get, put, cas
	value, want string
}

type accessOutput struct {
	value string
	ok    bool
	sure  bool
}

// register is the sequential model of one key: gets, puts, and compare-and-swaps that return the
// current value on failure. An operation with an uncertain outcome may or may not have taken
// effect.
var register = porcupine.NondeterministicModel{
	Init: func() []any { return []any{""} },
	Step: func(state, in, out any) []any {
		is, i, o := state.(string), in.(accessInput), out.(accessOutput)
		switch {
		case i.op == "get":
			if is == o.value {
				return []any{is}
			}
			return nil
		case !o.sure && i.op == "put", !o.sure && is == i.want:
			return []any{is, i.value}
		case !o.sure:
			return []any{is}
		case i.op == "put":
			return []any{i.value}
		case o.ok && is == i.want:
			return []any{i.value}
		case !o.ok && is != i.want && is == o.value:
			return []any{is}
		}
		return nil
	},
}

// client performs a number of operations in sequence.
func (s *accessSim) client(number int, by peer.ID, ops int, last *string) {
	if ops == 0 {
		return
	}
	in := accessInput{op: []string{"get", "put", "cas", "cas"}[s.rnd.IntN(4)], value: fmt.Sprintf("%d-%d", number, ops), want: *last}
	begun := s.now
	errChanged := errors.New("changed")
	var seen string
	change := func(current *protocol.Entry) (*protocol.Entry, error) {
		seen = valueOf(current)
		if in.op == "cas" && seen != in.want {
			return nil, errChanged
		}
		return &protocol.Entry{Value: []byte(in.value)}, nil
	}
	if in.op == "get" {
		change = nil
	}
	s.access(by, change, func(e *protocol.Entry, err error) {
		out := accessOutput{value: valueOf(e), ok: err == nil, sure: true}
		returned := s.now
		switch {
		case errors.Is(err, errChanged):
			out.value = seen
		case errors.Is(err, ErrNotSure):
			out.sure = false
			returned = time.Unix(2_000_000_000, 0)
		}
		*last = out.value
		if !errors.Is(err, ErrNotReached) {
			s.ops = append(s.ops, porcupine.Operation{ClientId: number, Input: in, Call: begun.UnixNano(), Output: out, Return: returned.UnixNano()})
		}
		s.after(time.Duration(s.rnd.IntN(30))*time.Millisecond, func() { s.client(number, by, ops-1, last) })
	})
}

func valueOf(e *protocol.Entry) string {
	if e == nil || e.Deleted {
		return ""
	}
	return string(e.Value)
}

// crash makes random nodes forget their promises from time to time.
func (s *accessSim) crash(times int) {
	if times == 0 {
		return
	}
	s.after(time.Duration(s.rnd.IntN(4000))*time.Millisecond, func() {
		n := s.nodes[s.ids[s.rnd.IntN(len(s.ids))]]
		n.promises, n.young = NewPromises(), s.now.Add(n.skew).Add(PromiseFor)
		s.crash(times - 1)
	})
}

// TestAccessIsLinearizable checks that reads, writes and compare-and-swaps of one entry behave like
// a single register, as long as the nodes agree on its replicas. It covers many histories with lost
// and late messages and forgotten promises.
func TestAccessIsLinearizable(t *testing.T) {
	t.Parallel()
	seeds := 150
	if testing.Short() {
		seeds = 50
	}
	done, unsure, failed := 0, 0, 0
	for seed := range uint64(seeds) {
		s := newAccessSim(t, seed, 5)
		s.loss = []float64{0, 0.02, 0.1}[seed%3]
		last := make([]string, 4)
		for i := range last {
			s.client(i, s.ids[i], 8, &last[i])
		}
		if seed%2 == 0 {
			s.crash(2)
		}
		s.run()
		model := register.ToModel()
		if res := porcupine.CheckOperationsTimeout(model, s.ops, 20*time.Second); res != porcupine.Ok {
			t.Fatalf("seed %d: %s: %+v", seed, res, s.ops)
		}
		for _, op := range s.ops {
			switch o := op.Output.(accessOutput); {
			case !o.sure:
				unsure++
			case !o.ok:
				failed++
			default:
				done++
			}
		}
	}
	t.Logf("%d done, %d compare-and-swaps refused, %d not sure", done, failed, unsure)
	if done < 10*seeds || unsure > done/10 {
		t.Errorf("too few operations succeeded: %d, with %d uncertain", done, unsure)
	}
}

// fill fills one disk at a time for a while.
func (s *accessSim) fill(times int) {
	if times == 0 {
		return
	}
	n := s.nodes[s.ids[s.rnd.IntN(len(s.ids))]]
	n.full = true
	s.after(time.Duration(s.rnd.IntN(300))*time.Millisecond, func() {
		n.full = false
		s.fill(times - 1)
	})
}

// TestAccessWithAFullDisk checks that writes succeed and are visible to all readers in meshes of
// two and three nodes, where no other node can replace a full one.
func TestAccessWithAFullDisk(t *testing.T) {
	t.Parallel()
	refused, done, unsure := 0, 0, 0
	for seed := range uint64(100) {
		s := newAccessSim(t, seed, 2+int(seed%2))
		last := make([]string, len(s.ids))
		for i := range last {
			s.client(i, s.ids[i], 8, &last[i])
		}
		s.fill(10)
		s.run()
		if res := porcupine.CheckOperationsTimeout(register.ToModel(), s.ops, 20*time.Second); res != porcupine.Ok {
			t.Fatalf("seed %d: %s: %+v", seed, res, s.ops)
		}
		for _, op := range s.ops {
			if op.Output.(accessOutput).sure {
				done++
			} else {
				unsure++ // a message was late
			}
		}
		refused += s.refused
	}
	t.Logf("%d done, %d not sure, %d entries refused", done, unsure, refused)
	if refused < 100 || unsure > done/20 {
		t.Errorf("the full disks have refused %d entries, and of %d accesses %d are not sure", refused, done+unsure, unsure)
	}
}

// TestAccessAcrossAPartition checks the guarantee for nodes that disagree about the members. Each
// side acts as its own register, and after the partition heals, all nodes have the write with the
// highest stamp.
func TestAccessAcrossAPartition(t *testing.T) {
	both := 0
	for seed := range uint64(60) {
		s := newAccessSim(t, seed, 6)
		s.side = func(id peer.ID) int { return slices.Index(s.ids, id) % 2 }
		s.alive = func(of peer.ID) []peer.ID {
			return slices.DeleteFunc(slices.Clone(s.ids), func(id peer.ID) bool { return s.side(id) != s.side(of) })
		}
		last := make([]string, 4)
		for i := range last {
			s.client(i, s.ids[i], 5, &last[i])
		}
		s.run()
		for side := range 2 {
			var ops []porcupine.Operation
			for _, op := range s.ops {
				if op.ClientId%2 == side {
					ops = append(ops, op)
				}
			}
			if res := porcupine.CheckOperationsTimeout(register.ToModel(), ops, 20*time.Second); res != porcupine.Ok {
				t.Fatalf("seed %d: a side by itself: %s", seed, res)
			}
		}
		if porcupine.CheckOperationsTimeout(register.ToModel(), s.ops, 20*time.Second) == porcupine.Illegal {
			both++ // two sides cannot act as one register
		}
		for _, from := range s.ids { // the partition heals
			for _, to := range s.ids {
				if s.nodes[from].entry != nil {
					s.nodes[to].keep(s.nodes[from].signed)
				}
			}
		}
		newest := s.nodes[s.ids[0]].entry
		for _, id := range s.ids {
			if e := s.nodes[id].entry; e == nil || e.Stamp != newest.Stamp {
				t.Fatalf("seed %d: %s has %+v, others %+v", seed, id, e, newest)
			}
		}
	}
	if both == 0 {
		t.Error("every history was linearizable: the partition had no effect, or the checker is blind")
	}
}
