package worker

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
)

// gpuNode plays the coordinators of several jobs against one worker with two GPUs.
type gpuNode struct {
	*testing.T
	w      *Worker
	now    time.Time
	number uint64
	tasks  map[protocol.CID]int
}

var (
	oneGPU  = protocol.Needs{MilliGPUs: 1000}
	twoGPUs = protocol.Needs{MilliGPUs: 2000}
	oneSlot = protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Exec}}
)

func newGPUNode(t *testing.T, slots int) *gpuNode {
	has := protocol.Needs{Cores: slots, Memory: 8 * gib, GPUs: []protocol.GPU{{ID: "0"}, {ID: "1"}}}
	return &gpuNode{T: t, w: NewWorkerWith(has, rand.New(rand.NewPCG(1, 1))), now: noon, tasks: map[protocol.CID]int{}}
}

// offer offers one long task, awards it if the worker bids, and reports whether it started.
func (n *gpuNode) offer(job protocol.CID, needs protocol.Needs, priority int) bool {
	n.number++
	n.now = n.now.Add(time.Millisecond)
	turn := protocol.Turn{Cores: needs.Cores, Memory: needs.Memory, Queue: protocol.ByPriority, Priority: priority}
	o := &protocol.Offer{Job: job, Reservation: n.number, Tasks: 1, Needs: needs, Turn: turn, Estimate: time.Hour}
	if effecttest.Sent[*protocol.Bid](n.T, n.w.Offered(n.now, "s", o, 0, "")).Tasks == 0 {
		return false
	}
	_, starts := grants(n.award(job, needs, turn))
	return starts == 1
}

func (n *gpuNode) award(job protocol.CID, needs protocol.Needs, turn protocol.Turn) []effect.Effect {
	a := &protocol.Award{Job: job, Reservation: n.number, Turn: turn, Tasks: []protocol.Awarded{{Task: protocol.Key{Index: n.tasks[job]}}}}
	n.tasks[job]++
	return n.w.Awarded(n.now, "s", a, func(protocol.Key) protocol.Needs { return needs })
}

func (n *gpuNode) want(starts bool, job protocol.CID, needs protocol.Needs) {
	n.Helper()
	if n.offer(job, needs, 0) != starts {
		n.Fatalf("job %s started: %v, want %v", string(job), !starts, starts)
	}
}

// end ends a job's first task, and checks which jobs the worker wakes.
func (n *gpuNode) end(job protocol.CID, want ...protocol.CID) {
	n.Helper()
	n.wakes(n.w.Ended(n.now, job, protocol.Key{}, time.Hour), want...)
}

func (n *gpuNode) wakes(effects []effect.Effect, want ...protocol.CID) {
	n.Helper()
	var woken []protocol.CID
	for _, e := range effects {
		if s, ok := e.(effect.Send); ok && s.Message.(*protocol.Bid).Wake {
			woken = append(woken, s.Message.(*protocol.Bid).Job)
		}
	}
	if !slices.Equal(woken, want) {
		n.Fatalf("the worker woke %#v, want %#v", woken, want)
	}
}

func TestWaitlistOrder(t *testing.T) {
	n := newGPUNode(t, 8)
	n.want(true, "a", oneGPU)
	n.want(true, "b", oneGPU)
	n.want(false, "c", oneGPU)
	n.want(false, "d", oneGPU)
	n.offer("urgent", oneGPU, 1)
	if _, queued := n.w.Load(); queued != 0 {
		t.Fatalf("%d tasks are queued behind busy GPUs", queued)
	}
	n.want(true, "cpu", oneSlot)
	n.end("a", "urgent")
	n.want(false, "c", oneGPU)
	n.want(true, "urgent", oneGPU)
	n.end("b", "c")
	n.want(false, "d", oneGPU)
	n.want(true, "c", oneGPU)
}

func TestEqualTicketsGoByJobID(t *testing.T) {
	n := newGPUNode(t, 1)
	n.want(true, "running", oneSlot)
	for _, job := range []protocol.CID{"b", "a", "c"} {
		n.w.Offered(n.now, "s", &protocol.Offer{Job: job, Tasks: 1, Needs: oneSlot, Turn: protocol.Turn{Submitted: noon}}, 0, "")
	}
	n.end("running", "a")
}

func TestWaitingParentsHoldBackNoUrgentCall(t *testing.T) {
	n := newGPUNode(t, 1)
	for i := range maxLentPerSlot {
		job := protocol.CID(rune('a' + i))
		n.want(true, job, oneSlot)
		n.w.Lend(n.now, job, protocol.Key{}, true)
	}
	for priority := range 2 {
		turn := protocol.Turn{InProcess: true, Queue: protocol.ByPriority, Priority: priority}
		o := &protocol.Offer{Job: protocol.CID(rune('x' + priority)), Tasks: 1, Needs: oneSlot, Turn: turn}
		if got := effecttest.Sent[*protocol.Bid](t, n.w.Offered(n.now, "s", o, 0, "")).Tasks; got != priority {
			t.Errorf("the worker bid for %d tasks of priority %d", got, priority)
		}
	}
}

func TestUnusedTicketsPassOn(t *testing.T) {
	n := newGPUNode(t, 8)
	n.want(true, "a", twoGPUs)
	n.want(false, "returned", twoGPUs)
	ticket := n.number
	n.want(false, "silent", twoGPUs)
	n.want(false, "last", twoGPUs)
	n.end("a", "returned")
	n.wakes(n.w.Awarded(n.now, "s", &protocol.Award{Job: "returned", Reservation: ticket}, noNeeds), "silent")
	n.wakes(n.w.Tick(n.now.Add(wakeTTL), "me", nil, twoSlots)) // the others of that coordinator wait until it responds
	n.wakes(n.w.Awarded(n.now.Add(wakeTTL), "s", &protocol.Award{Job: "silent"}, noNeeds), "last")
}

func TestLargeRequestsDoNotStarve(t *testing.T) {
	for name, c := range map[string]struct{ small, large protocol.Needs }{
		"GPUs":   {oneGPU, twoGPUs},
		"slots":  {oneSlot, protocol.Needs{Cores: 2}},
		"memory": {protocol.Needs{Kinds: oneSlot.Kinds, Memory: 4 * gib}, protocol.Needs{Memory: 8 * gib}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newGPUNode(t, 2)
			n.want(true, "a", c.small)
			n.want(true, "b", c.small)
			n.want(false, "large", c.large)
			n.end("a")
			n.want(false, "c", c.small)
			n.end("b", "large")
			n.want(true, "large", c.large)
			n.end("large", "c")
		})
	}
}

// A wide task that can take the place of a running one must not keep the remaining slots idle.
func TestCoveredTicketSetsNothingAside(t *testing.T) {
	n := newGPUNode(t, 4)
	n.want(true, "a", protocol.Needs{Cores: 3})
	n.want(false, "b", protocol.Needs{Cores: 3})
	n.want(true, "small", oneSlot)
	n.end("a", "b")
}

func TestLateAwardForBusyGPUIsReturned(t *testing.T) {
	n := newGPUNode(t, 8)
	n.want(true, "a", twoGPUs)
	if back, _ := gaveBack(n.award("late", oneGPU, protocol.Turn{})); len(back) != 1 {
		t.Fatalf("the worker returned %v", back)
	}
}

func TestLeases(t *testing.T) {
	n := newGPUNode(t, 4)
	lease := func(id uint64, needs protocol.Needs) []uint64 {
		effects, ok := n.w.AskLease(n.now, id, Caller{Peer: "p"}, needs)
		if !ok {
			t.Fatalf("lease %d was refused", id)
		}
		granted, _ := grants(effects)
		return granted
	}
	if _, ok := n.w.AskLease(n.now, 9, Caller{}, protocol.Needs{MilliGPUs: 3000}); ok {
		t.Error("a lease of three GPUs was accepted")
	}
	if got := slices.Concat(lease(1, protocol.Needs{MilliGPUs: 1000, Cores: 3}), lease(2, oneGPU), lease(3, oneGPU)); !slices.Equal(got, []uint64{1, 2}) {
		t.Fatalf("the leases %v were granted", got)
	}
	if ask(t, n.w, n.now, 1, "a"); n.w.CallSlots() != 3 {
		t.Errorf("a worker with three cores takes %d slots", n.w.CallSlots())
	}
	n.w.GiveSlot(n.now, 1)
	if n.w.LeaseWanted(n.now.Add(time.Hour), 1, true) {
		t.Error("a worker must exit for another of its own session")
	}
	n.w.EndLease(n.now, 3)
	n.want(false, "job", oneGPU)
	later := n.now.Add(idleLeaseTurn)
	if !n.w.LeaseWanted(later, 2, true) || n.w.LeaseWanted(later, 2, false) || !n.w.LeaseWanted(n.now.Add(busyLeaseTurn), 2, false) {
		t.Error("an idle worker should exit after a short turn, and a busy one after a long one")
	}
	n.wakes(n.w.EndLease(n.now, 2), "job")
}

func TestStageIsPackedByItsPeak(t *testing.T) {
	n := newGPUNode(t, 8)
	n.w.Measured("job", protocol.Key{}, 3*gib)
	n.want(true, "job", oneSlot)
	n.want(true, "job", oneSlot)
	n.want(false, "job", oneSlot)
	for range 3 { // the peak was an outlier
		n.w.Measured("job", protocol.Key{}, 1<<20)
	}
	n.want(true, "job", oneSlot)
}
