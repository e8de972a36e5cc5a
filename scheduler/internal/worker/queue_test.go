package worker

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
)

// bench drives a worker with one slot in virtual time. The test sets the run time of its tasks.
type bench struct {
	w    *Worker
	now  time.Time
	took map[string]time.Duration
	ran  []string // the jobs of the started tasks, in order
}

func newBench() *bench {
	return &bench{w: NewWorker(1, 1<<40, rand.New(rand.NewPCG(1, 1))), now: time.Unix(1e9, 0), took: map[string]time.Duration{}}
}

func (b *bench) note(effects []effect.Effect) {
	for _, e := range effects {
		if s, ok := e.(effect.Start); ok {
			for range 1 + len(s.Then) {
				b.ran = append(b.ran, string(s.Job))
			}
		}
	}
}

// enqueue queues a number of a job's tasks.
func (b *bench) enqueue(job string, tasks int, turn protocol.Turn) {
	a := &protocol.Award{Job: protocol.CID(job), Turn: turn}
	b.took[job] = turn.Estimate
	for i := range tasks {
		a.Tasks = append(a.Tasks, protocol.Awarded{Task: protocol.Key{Index: i}})
	}
	b.note(b.w.Awarded(b.now, "s", a, noNeeds))
}

// serve finishes a number of tasks.
func (b *bench) serve(tasks int) {
	for range tasks {
		x := b.w.running[0]
		took := b.took[string(x.job)]
		b.now = b.now.Add(took)
		b.note(b.w.Ended(b.now, x.job, x.task, took))
		b.w.Told(x.job, x.task)
	}
}

func TestQueuePolicies(t *testing.T) {
	turn := func(q protocol.Queue, estimate time.Duration, priority int) protocol.Turn {
		return protocol.Turn{Submitter: "s", Queue: q, Estimate: estimate, Priority: priority}
	}
	for _, c := range []struct {
		name         string
		first, later protocol.Turn
		want         string
	}{
		{"first come", turn(protocol.FirstCome, time.Second, 0), turn(protocol.FirstCome, time.Millisecond, 0), "aaab"},
		{"a short one goes before long ones", turn(protocol.ShortestFirst, time.Second, 0), turn(protocol.ShortestFirst, time.Millisecond, 0), "abaa"},
		{"a long one waits", turn(protocol.ShortestFirst, time.Millisecond, 0), turn(protocol.ShortestFirst, time.Second, 0), "aaab"},
		{"a higher priority goes before", turn(protocol.ByPriority, time.Second, 0), turn(protocol.ByPriority, time.Second, 1), "abaa"},
		{"a lower priority waits", turn(protocol.ByPriority, time.Second, 0), turn(protocol.ByPriority, time.Second, -1), "aaab"},
		{"priority counts against other policies", turn(protocol.FirstCome, time.Second, 0), turn(protocol.ByPriority, time.Second, 5), "abaa"},
		{"without its policy a priority is no more than a number", turn(protocol.FirstCome, time.Second, 0), turn(protocol.FirstCome, time.Second, 5), "aaab"},
	} {
		b := newBench()
		b.enqueue("a", 3, c.first)
		b.enqueue("b", 1, c.later)
		b.serve(4)
		if got := fmt.Sprint(b.ran); got != fmt.Sprint(slices.Collect(func(yield func(string) bool) {
			for _, r := range c.want {
				if !yield(string(r)) {
					return
				}
			}
		})) {
			t.Errorf("%s: ran %s, want %s", c.name, got, c.want)
		}
	}
}

// TestNoTaskStarves checks that a long task eventually starts, although shorter ones keep
// arriving.
func TestNoTaskStarves(t *testing.T) {
	long := protocol.Turn{Submitter: "s", Queue: protocol.ShortestFirst, Estimate: 10 * time.Second}
	short := protocol.Turn{Submitter: "s", Queue: protocol.ShortestFirst, Estimate: time.Second}
	at := placeAmong(long, short)
	if at < 20 {
		t.Errorf("it began as number %d, before shorter tasks", at)
	}
	if at < 0 || at > 120 {
		t.Errorf("it began as number %d of 200, so late that it starves", at)
	}
}

func TestQueuedTaskNeverPassesHigherPriority(t *testing.T) {
	ordinary := protocol.Turn{Submitter: "a", Estimate: time.Second}
	urgent := protocol.Turn{Submitter: "b", Queue: protocol.ByPriority, Priority: 1, Estimate: time.Second}
	if at := placeAmong(ordinary, urgent); at >= 0 {
		t.Errorf("it began as number %d", at)
	}
}

// placeAmong returns how many of 200 other tasks, which keep arriving, start before one task. It returns -1 for all.
func placeAmong(one, others protocol.Turn) int {
	b := newBench()
	b.enqueue("other 0", 1, others)
	b.enqueue("one", 1, one)
	for i := range 200 {
		b.enqueue(fmt.Sprint("other ", i+1), 1, others)
		b.serve(1)
	}
	return slices.Index(b.ran, "one")
}

// TestSubmittersShare checks that a submitter with few tasks does not wait for all the tasks of
// another.
func TestSubmittersShare(t *testing.T) {
	b := newBench()
	b.enqueue("many", 100, protocol.Turn{Submitter: "a", Estimate: time.Second})
	b.serve(10)
	b.enqueue("few", 10, protocol.Turn{Submitter: "b", Estimate: time.Second})
	b.serve(25)
	few := 0
	for _, job := range b.ran {
		if job == "few" {
			few++
		}
	}
	if few != 10 {
		t.Errorf("%d of the 10 tasks of the second submitter began among 25, want all", few)
	}
	if len(b.w.order.next) > 1 {
		t.Errorf("the queue remembers %d submitters, one has tasks", len(b.w.order.next))
	}
}

// TestWideTasksWaitForRoom checks that a task reserves its slots and memory, and that later tasks
// do not starve a wide one.
func TestWideTasksWaitForRoom(t *testing.T) {
	w := NewWorker(4, 10<<30, rand.New(rand.NewPCG(1, 1)))
	now := time.Unix(1e9, 0)
	award := func(job string, tasks int, turn protocol.Turn) int {
		a := &protocol.Award{Job: protocol.CID(job), Turn: turn}
		for i := range tasks {
			a.Tasks = append(a.Tasks, protocol.Awarded{Task: protocol.Key{Index: i}})
		}
		return len(effecttest.Starts(w.Awarded(now, "s", a, noNeeds)))
	}
	if n := award("narrow", 2, protocol.Turn{}); n != 2 {
		t.Fatalf("%d of 2 tasks began", n)
	}
	if n := award("wide", 1, protocol.Turn{Cores: 3}); n != 0 {
		t.Fatal("3 slots were taken where 2 are free")
	}
	if n := award("behind", 1, protocol.Turn{}); n != 0 {
		t.Fatal("a task overtook the one that waits for room")
	}
	if got := w.Ended(now, "narrow", protocol.Key{}, time.Second); len(got) != 1 || got[0].(effect.Start).Job != "wide" {
		t.Fatalf("with 3 slots free: %v", got)
	}
	if got := w.Ended(now, "wide", protocol.Key{}, time.Second); len(got) != 1 {
		t.Fatalf("behind the wide one: %v", got)
	}
	w.Ended(now, "narrow", protocol.Key{Index: 1}, time.Second)
	w.Ended(now, "behind", protocol.Key{}, time.Second)
	if n := award("large", 3, protocol.Turn{Memory: 4 << 30}); n != 2 {
		t.Fatalf("%d tasks of 4 GiB began in 10 GiB", n)
	}
}

// TestFairQueueOrder checks that the queue always serves the earliest due task, and that virtual
// time never goes backward.
func TestFairQueueOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := newFairQueue(rapid.IntRange(1, 8).Draw(t, "slots"))
		var queue []workItem
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			if len(queue) > 0 && rapid.Bool().Draw(t, "serve") {
				before := l.now
				l.serve(queue[0].begin)
				if l.now < before {
					t.Fatal("virtual time goes back")
				}
				queue = queue[1:]
				continue
			}
			x := workItem{turn: protocol.Turn{
				Submitter: peer.ID(rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "submitter")),
				Queue:     rapid.SampledFrom(protocol.Queues()).Draw(t, "queue"),
				Priority:  rapid.IntRange(-protocol.MaxPriority, protocol.MaxPriority).Draw(t, "priority"),
				Estimate:  time.Duration(rapid.Int64Range(0, int64(protocol.MaxEstimate)).Draw(t, "estimate")),
			}}
			x.begin, x.due = l.join(&x.turn, time.Second)
			queue = insert(queue, x)
		}
		inOrder := func(a, b workItem) int {
			return cmp.Or(priorityOf(&b.turn)-priorityOf(&a.turn), cmp.Compare(a.due, b.due))
		}
		if !slices.IsSortedFunc(queue, inOrder) {
			t.Fatal("the queue is not in the order of priorities and due times")
		}
	})
}
