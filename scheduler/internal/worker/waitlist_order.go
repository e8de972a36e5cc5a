package worker

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// maxTickets bounds a waitlist. If it is full, the last ticket makes way for one that precedes it.
const maxTickets = 1 << 14

// ticket is a place on the waitlist, either for the next tasks of a stage or for a pool worker.
type ticket struct {
	demand
	large    bool          // smaller tasks could starve it
	holds    bool          // it may hold room on this node
	foreign  bool          // its job belongs to another region
	tasks    int           // how many it stands for
	limit    time.Duration // the longest that each may run; 0 if unknown
	owner    owner
	share    *share
	priority int       // see priorityOf
	due      time.Time // see dueTime

	builtin  bool          // its tasks may use the spare slot
	turn     protocol.Turn // of the latest offer
	trip     time.Duration // to a distant coordinator
	capacity int           // see Capacity

	of          jobStage
	coordinator peer.ID
	offer       uint64 // the reservation number of the latest offer
	until       time.Time
	woken       time.Time

	lease *lease      // if set, the ticket is a pool worker's, and does not expire
	seat  *seatTicket // if set, the ticket is for a rank
}

// ticketKey identifies the ticket of a job. Its scripts have one, and all its other tasks share another.
type ticketKey struct {
	job     protocol.CID
	scripts bool
}

func (t *ticket) key() ticketKey { return ticketKey{t.of.job, t.owner.scripts} }

// waitlist keeps tickets in the order in which they are served: by priority, then by fair share, then by
// their due times, and then by the IDs of their jobs. A pool worker has no priority, and competes with the most urgent
// jobs, which may be waiting for its calls.
// The tickets of preemptible scripts follow all others, and within both parts those of other regions come last. Each
// of these groups has the same order.
//
// Invariants:
//   - The order depends on the ranks of the shares, on top and on lead. A change of those sorts again.
//   - No two tickets of jobs have the same key, and byJob has exactly those tickets.
//   - scripts, builtins, leases, preemptible and each share's tickets count the tickets in the list.
type waitlist struct {
	tickets  []*ticket
	byJob    map[ticketKey]*ticket
	scripts  int // the number of tickets of scripts that are not preemptible
	builtins int // of built-in tasks
	leases   int // and of pool workers

	preemptible int // the number of tickets of preemptible scripts

	available time.Time // the first offer since the node became available
	opens     time.Time // no program starts before then; see GatherFor

	shares  map[owner]*share
	ranked  time.Time
	expired time.Time // the last search for expired tickets
	top     int       // the highest priority, and at least 0
	// holder is the ticket that holds room. Its owner stays first until it starts, or the room that it has
	// collected would go to whichever owner had just given that up.
	holder *ticket
	// lead is the ticket for a seat that has had its turn. It stays first, but its owner does not.
	lead   *ticket
	passes int // the calls of serveWaitlist that found tickets

	silent    map[peer.ID]bool // coordinators that have ignored a wake-up
	slotsHeld bool             // the tickets have a use for all free slots
}

func newWaitlist() waitlist {
	return waitlist{byJob: map[ticketKey]*ticket{}, shares: map[owner]*share{}, silent: map[peer.ID]bool{}}
}

// ordinary returns the tickets that precede those of preemptible scripts.
func (l *waitlist) ordinary() []*ticket { return l.tickets[:len(l.tickets)-l.preemptible] }

// level returns the priority with which a ticket competes.
func (l *waitlist) level(t *ticket) int {
	if t.lease != nil {
		return l.top
	}
	return t.priority
}

func (l *waitlist) compare(a, b *ticket) int {
	return cmp.Or(
		lists.TrueFirst(!a.owner.givesWay, !b.owner.givesWay),
		lists.TrueFirst(!a.foreign, !b.foreign),
		cmp.Compare(l.level(b), l.level(a)),
		lists.TrueFirst(a == l.lead, b == l.lead),
		cmp.Compare(a.share.rank, b.share.rank),
		a.due.Compare(b.due),
		cmp.Compare(a.of.job, b.of.job),
	)
}

// dueTime returns the time by which an offer's ticket is ordered among those of its owner and priority. Tasks other
// than scripts wait from now if a coordinator of an earlier release gives no time.
func dueTime(now time.Time, t *protocol.Turn) time.Time {
	switch {
	case t.Script:
		return t.Submitted
	case t.Submitted.IsZero():
		return now.Add(policyOffset(t))
	}
	return t.Submitted.Add(policyOffset(t))
}

// rankTickets brings the order of the waitlist up to date.
func (w *Worker) rankTickets(now time.Time) {
	l := &w.waitlist
	moved := l.rankShares(now, w.holdings(), w.slots)
	top := 0
	if first := slices.IndexFunc(l.ordinary(), func(t *ticket) bool { return t.lease == nil }); first >= 0 {
		top = max(0, l.tickets[first].priority)
	}
	leasesMoved := top != l.top && l.leases > 0
	l.top = top
	if moved || leasesMoved {
		slices.SortStableFunc(l.tickets, l.compare)
	}
	l.wound()
}

// placeOf returns the index of a ticket, or the one that it would get, after those that equal it.
func (l *waitlist) placeOf(t *ticket) int {
	at, _ := slices.BinarySearchFunc(l.tickets, t, func(a, b *ticket) int { return cmp.Or(l.compare(a, b), -1) })
	for i := at - 1; i >= 0 && l.compare(l.tickets[i], t) == 0; i-- {
		if l.tickets[i] == t {
			return i
		}
	}
	return at
}

// add inserts a ticket, and reports whether there was room for it.
func (l *waitlist) add(t *ticket) bool {
	at := l.placeOf(t)
	if len(l.tickets) >= maxTickets {
		last := l.tickets[len(l.tickets)-1]
		if at == len(l.tickets) || last.lease != nil {
			return false
		}
		l.drop(last)
	}
	l.tickets = slices.Insert(l.tickets, at, t)
	l.count(t, 1)
	if t.lease == nil {
		l.byJob[t.key()] = t
	}
	return true
}

// drop deletes one ticket.
func (l *waitlist) drop(t *ticket) { l.remove(func(x *ticket) bool { return x == t }) }

// remove deletes the matching tickets.
func (l *waitlist) remove(match func(*ticket) bool) {
	l.tickets = slices.DeleteFunc(l.tickets, func(t *ticket) bool {
		if !match(t) {
			return false
		}
		l.count(t, -1)
		if t == l.holder {
			l.holder = nil
		}
		if t == l.lead {
			l.lead = nil
		}
		delete(l.byJob, t.key())
		return true
	})
}

func (l *waitlist) count(t *ticket, n int) {
	t.share.tickets += n
	switch {
	case t.lease != nil:
		l.leases += n
	case t.owner.givesWay:
		l.preemptible += n
	case t.owner.scripts:
		l.scripts += n
	case t.builtin:
		l.builtins += n
	}
}
