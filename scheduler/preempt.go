package scheduler

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// A worker also bids the room of its preemptible scripts, and stops them if it is awarded the task. An offer goes
// to only a few nodes, so the coordinator passes over such bids until it has asked the others for free room.
const (
	// maxSearch bounds that search, in case some nodes are slow to answer.
	maxSearch = 1500 * time.Millisecond
	// searchTTL is how long a search stays valid after it has placed its first task.
	searchTTL = 2 * maxSearch
)

// roomSearch is a search for free room. The zero value means that none has begun.
type roomSearch struct {
	began    time.Time
	passed   []peer.ID // the nodes that back off until the others have been asked
	complete bool      // no node is left to ask
	placed   time.Time // the first award since it began
}

func (s *roomSearch) hasBegun() bool { return !s.began.IsZero() }

func (s *roomSearch) isOver(now time.Time) bool {
	return s.complete || s.hasBegun() && now.Sub(s.began) >= maxSearch
}

// finish lets the nodes that were passed over be asked again.
func (s *roomSearch) finish(backoffs *nodeBackoffs) {
	for _, id := range s.passed {
		backoffs.end(id)
	}
	s.passed = nil
	s.complete = true
}

// satisfied forgets a search that has placed a task, so that later tasks look for free room again.
func (s *roomSearch) satisfied(backoffs *nodeBackoffs) {
	if !s.placed.IsZero() {
		s.finish(backoffs)
		*s = roomSearch{}
	}
}

// continueSearch asks the next nodes without waiting for a tick, and ends the search after the last.
func (a *auction) continueSearch(now time.Time, tick func(time.Time) []Effect) []Effect {
	stalled := func() bool { return a.search.hasBegun() && len(a.offers.open) == 0 }
	if !stalled() {
		return nil
	}
	out := tick(now)
	if !stalled() || a.search.complete {
		return out
	}
	a.search.finish(a.backoffs)
	return append(out, tick(now)...)
}

// bidRooms ranks the room in the bids for one offer: free room first, then that which stops the fewest scripts,
// and then places in queues.
type bidRooms struct {
	bidders  []*bidder
	needs    protocol.Needs
	ranked   bool // otherwise no script is at stake, and all room is alike
	onlyFree bool
	optional bool // the job does not wait for the offered tasks
}

// The costs of room other than a number of stopped scripts.
const (
	freeRoom   = -1
	queuedRoom = math.MaxInt
)

func (a *auction) roomsFor(now time.Time, o *offer, bidders []*bidder) bidRooms {
	if now.Sub(a.search.placed) >= searchTTL {
		a.search.satisfied(a.backoffs)
	}
	m, stage := a.plan.Manifest, o.keys[0].Stage
	searching := a.search.hasBegun() && !a.search.isOver(now)
	atStake := searching || slices.ContainsFunc(bidders, func(h *bidder) bool { return len(h.bid.Stops) > 0 })
	if !atStake || m.Stages[stage].Kind == protocol.ConcatStage { // such a task runs in the spare slot
		return bidRooms{bidders: bidders}
	}

	mayHaveRoom := func(n Node) bool {
		_, full := a.tickets.at[n.ID]
		return !full && !slices.Contains(o.asked, n.ID)
	}
	noneFree := m.Policy.Once || a.search.isOver(now) || !slices.ContainsFunc(a.cluster.capable(stage), mayHaveRoom)
	optional := o.backupFor != "" || o.extra
	return bidRooms{bidders: bidders, needs: NeedsOf(m, stage), ranked: true, onlyFree: optional || !noneFree, optional: optional}
}

// cost returns the cost of a bidder's next task.
func (r bidRooms) cost(h *bidder) int {
	free := h.bid.Tasks - len(h.bid.Stops)
	if !r.needs.Script { // the bid may include places in the queue
		free = min(free, h.bid.Free.Cores/max(1, r.needs.Cores))
	}
	switch next := len(h.ends) - free; {
	case next < 0:
		return freeRoom
	case next < len(h.bid.Stops):
		return h.bid.Stops[next]
	}
	return queuedRoom
}

// preempts reports whether a bidder must stop scripts if it gets another task.
func (r bidRooms) preempts(h *bidder) bool {
	return r.ranked && len(h.bid.Stops) > 0 && r.cost(h) != freeRoom
}

// cheapest returns the bidders among which the job's strategy chooses for the next task.
func (r bidRooms) cheapest() []*bidder {
	if !r.ranked {
		return r.bidders
	}
	least := queuedRoom
	if r.onlyFree {
		least = freeRoom
	}
	for _, h := range r.bidders {
		if h.room > 0 {
			least = min(least, r.cost(h))
		}
	}
	return slices.DeleteFunc(slices.Clone(r.bidders), func(h *bidder) bool { return r.cost(h) > least })
}

// noteSearch records the outcome of an offer of some tasks. It begins a search if they need more than the free room.
func (a *auction) noteSearch(now time.Time, r bidRooms, tasks int) {
	s, placed := &a.search, 0
	for _, h := range r.bidders {
		placed += len(h.ends)
	}
	if r.onlyFree && placed < tasks {
		for _, h := range r.bidders {
			a.backoffs.start(h.id, now.Add(maxSearch))
			s.passed = lists.AppendNew(s.passed, h.id)
		}
		if !r.optional {
			s.began = cmp.Or(s.began, now)
		}
	}
	if s.hasBegun() && placed > 0 {
		s.placed = cmp.Or(s.placed, now)
	}
}

// awaitsPreemption reports whether a task that was awarded the room of preemptible scripts has yet to start.
func (t *claimTracker) awaitsPreemption() bool {
	for k, c := range t.primary.of {
		if c.preempts && !c.running && !t.plan.isDone(k) {
			return true
		}
	}
	return false
}

// gaveWay frees the tasks that a node has preempted.
func (t *claimTracker) gaveWay(now time.Time, from peer.ID, tasks []protocol.Key) {
	for _, k := range t.primary.matching(from, func(k protocol.Key, _ claim) bool { return slices.Contains(tasks, k) }) {
		t.primary.drop(k)
		t.history.note(now, protocol.Event{Kind: protocol.EventPreempted, Tasks: []protocol.Key{k}, Peer: from})
	}
	t.promote()
}

// describePreemption counts the runs that gave way, among the interrupted runs that the ledger keeps. It also names
// the job to which the latest gave way, if that is known.
func (p *Plan) describePreemption(st *protocol.JobState) {
	var latest time.Time
	for _, s := range p.Ledger.facts.job[protocol.Interrupted] {
		if !s.open.Cut.Preempted {
			continue
		}
		st.Preempted++
		if !s.open.At.Before(latest) {
			latest = s.open.At
			st.PreemptedBy = s.open.Cut.PreemptedBy
		}
	}
}
