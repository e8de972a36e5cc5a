package worker

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/alloc"
)

const (
	// shortWeight is the multiple of its expected run time by which shortest-job-first delays a
	// task. A task that is ten times as long as others lets a hundred times their length go first,
	// but no more, so it eventually starts.
	shortWeight = 10
	// minCost is the assumed cost of a task of unknown length.
	minCost = time.Millisecond
	// maxVirtualTime caps virtual time, so that adding an offset cannot overflow. A peer may claim
	// that every task takes a month.
	maxVirtualTime = time.Duration(1 << 62)
)

// fairQueue gives due times to the tasks that wait on a node, which order the tasks of one priority.
// Shortest-job-first is an offset on the same scale, so jobs with different policies share one queue.
// Tasks age: a waiting task keeps its due time, while those of new tasks advance.
//
// The scale is the virtual time of start-time fair queueing (Goyal, Vin and Cheng, 1996). A
// submitter's tasks are due one after another according to their cost, so submitters share a node
// equally, however many tasks each has.
type fairQueue struct {
	slots int
	now   time.Duration             // the virtual start time of the task that was served last
	next  map[peer.ID]time.Duration // by submitter, the start time of its next task, if later than now
}

func newFairQueue(slots int) fairQueue {
	return fairQueue{slots: slots, next: map[peer.ID]time.Duration{}}
}

// place returns the virtual start and due times that a task would get if it joined now.
func (l *fairQueue) place(t *protocol.Turn) (begin, due time.Duration) {
	begin = max(l.now, l.next[t.Submitter])
	return begin, begin + policyOffset(t)
}

// join charges a task to its submitter's share. A task of unknown length costs the mean run time on
// this node.
func (l *fairQueue) join(t *protocol.Turn, mean time.Duration) (begin, due time.Duration) {
	begin, due = l.place(t)
	cost := max(cmp.Or(t.Estimate, min(mean, protocol.MaxEstimate)), minCost) / time.Duration(l.slots) * time.Duration(min(max(1, t.Cores), l.slots))
	l.next[t.Submitter] = min(begin+cost, maxVirtualTime)
	return begin, due
}

// reset restarts virtual time and gives all submitters an equal start. It is called when no task is
// running or queued.
func (l *fairQueue) reset() {
	l.now = 0
	clear(l.next)
}

// serve advances virtual time to a task's start, and forgets the submitters that it has passed.
func (l *fairQueue) serve(begin time.Duration) {
	l.now = max(l.now, begin)
	maps.DeleteFunc(l.next, func(_ peer.ID, next time.Duration) bool { return next <= l.now })
}

// policyOffset returns how much later a task is due than in order of arrival.
func policyOffset(t *protocol.Turn) time.Duration {
	if t.Queue == protocol.ShortestFirst {
		return min(t.Estimate, protocol.MaxEstimate) * shortWeight
	}
	return 0
}

// priorityOf returns the priority that counts for a task; see protocol.Policy.Priority. It is strict, both in the
// queue and on the waitlist: a task precedes all tasks of a lower priority, however long those have waited.
func priorityOf(t *protocol.Turn) int {
	if t.Script || t.Queue == protocol.ByPriority {
		return t.Priority
	}
	return 0
}

// workItem is a task that is queued, running or finished on this node.
type workItem struct {
	job          protocol.CID
	task         protocol.Key
	inputs       []protocol.Input
	commonInputs bool // all tasks of its stage have the same inputs
	turn         protocol.Turn
	needs        protocol.Needs
	grant        alloc.Grant // what it holds while it runs
	begin, due   time.Duration
	queued       time.Time  // when it arrived
	started      time.Time  // when it began to run
	until        time.Time  // for a stolen task, how long this node still claims it
	returned     bool       // it was returned while running, and is no longer claimed
	leaving      bool       // it was stopped, and is returned when it has ended
	preempted    bool       // it is leaving to make room for other work
	displaces    bool       // preemptible tasks are stopped for it, so it cannot be stolen
	dropped      bool       // it is no longer wanted, and is not requeued after a recall
	superseded   bool       // it was dropped in favor of another run
	woke         time.Time  // when its node last woke from a sleep that let its claim expire
	yielded      bool       // it runs without slots; see Worker.Yield
	lent         bool       // it waits for subtasks; see Worker.Lend
	isParent     bool       // it has done so
	backsOff     bool       // it is lent, but waits for its next attempt; see Worker.BackOff
	seat         *seat      // if it is a rank
	then         []workItem // the rest of its span
	replica      replicaRun
	preemptedBy  protocol.CID // the job for which it is leaving, if that is known
}

func (x *workItem) is(job protocol.CID, k protocol.Key) bool { return x.job == job && x.task == k }

// isBuiltin reports whether the task runs no program of a user, and needs one slot.
func (x *workItem) isBuiltin() bool { return len(x.needs.Kinds) == 0 && x.turn.Cores <= 1 }

// cores returns the number of slots that the task takes, at most all of the node's.
func (x *workItem) cores(slots int) int {
	if x.yielded || x.lent {
		return 0
	}
	return min(max(1, x.turn.Cores), slots)
}

// compare orders queued tasks by priority, and then by due time.
func (x *workItem) compare(other *workItem) int {
	return cmp.Or(cmp.Compare(priorityOf(&other.turn), priorityOf(&x.turn)), cmp.Compare(x.due, other.due))
}

// insert keeps a queue sorted by compare, then by arrival.
func insert(queue []workItem, x workItem) []workItem {
	if len(queue) == 0 || queue[len(queue)-1].compare(&x) <= 0 {
		return append(queue, x)
	}
	at, _ := slices.BinarySearchFunc(queue, x, func(a, b workItem) int {
		return cmp.Or(a.compare(&b), -1) // after equal tasks
	})
	return slices.Insert(queue, at, x)
}
