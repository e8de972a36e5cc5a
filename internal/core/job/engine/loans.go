package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/borrow"
	"github.com/meshnode/meshnode/internal/core/job/candidate"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// borrowEvery is how often a coordinator checks whether it needs workers from other regions.
	borrowEvery = time.Second
	// loanTerm is how long a borrowed worker gets offers after it was lent, or last claimed a task.
	loanTerm = 10 * time.Second
)

// borrowed is a worker from another region.
type borrowed struct {
	node       scheduler.Node
	until      time.Time
	connected  bool // at some time
	hasClaimed bool // at some time
}

// loans tracks the borrowed workers. The loop owns it.
//
// A request asks for a slot for each waiting task, and names the nodes that are borrowed already. If no local
// node can run the tasks, it also asks for full workers, and the tasks wait in their queues.
type loans struct {
	loop    *loop
	workers map[peer.ID]*borrowed
	checked time.Time
	asking  bool

	lastNeeds string // the encoded needs of the last request
}

// current returns the borrowed workers, and forgets those whose loan or connection has ended.
func (s *loans) current(now time.Time) []scheduler.Node {
	c := s.loop.Cluster
	var nodes []scheduler.Node
	for id, b := range s.workers {
		if now.After(b.until) || b.connected && !c.Connected(id) {
			delete(s.workers, id)
			continue
		}
		b.connected = b.connected || c.Connected(id)
		n := b.node
		if has, ok := c.Reported(id, n.Boot); ok {
			n.Has = has
		}
		n.Slots = max(n.Slots, n.Has.Cores)
		n.NoWork = !c.HasRole(id, protocol.RoleWork)
		n.NoStore = true
		n.Guest = true
		n.Trip = cmp.Or(c.RoundTrip(id), n.Trip)
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(a, b scheduler.Node) int { return cmp.Compare(a.ID, b.ID) }) // so that views can be compared
	return nodes
}

// renew records that a remote worker claims tasks of this region. It may have been lent to an
// earlier coordinator, or have stolen them.
func (s *loans) renew(now time.Time, from peer.ID, boot uint64) {
	b := s.workers[from]
	if b == nil || b.node.Boot != boot {
		if len(s.workers) >= protocol.MaxBorrowed {
			return
		}
		b = &borrowed{node: scheduler.Node{ID: from, Boot: boot}}
		s.workers[from] = b
		defer s.loop.refresh(now)
	}
	b.until = now.Add(loanTerm)
	b.connected = true
	b.hasClaimed = true
}

// borrow asks other regions for workers if tasks are waiting that no local node has room for.
func (s *loans) borrow(now time.Time) {
	l := s.loop
	if s.asking || now.Sub(s.checked) < borrowEvery {
		return
	}
	s.checked = now
	if len(l.Cluster.RegionContacts()) == 0 {
		return
	}
	q := s.nextRequest(now)
	if s.asking = q.Slots > 0; !s.asking {
		return
	}
	isCapable := func(n scheduler.Node) bool { return n.Can(q.Needs) == "" && !n.Paused }
	q.Busy = !slices.ContainsFunc(l.Cluster.Nodes(), isCapable) // the tasks have no queue to wait in here
	for id, b := range s.workers {
		mayHoldTicket := q.Busy && !b.hasClaimed // it must be lent again, or its loan would end
		if !mayHoldTicket {
			q.Except = append(q.Except, id)
		}
	}
	l.background(func(ctx context.Context) func(time.Time) {
		lent := borrow.Workers(ctx, l.Cluster, q)
		return func(now time.Time) { s.accept(now, lent) }
	})
}

// nextRequest returns what one of the jobs lacks, or the zero value. Different needs take turns, because no region
// may be able to meet some of them.
func (s *loans) nextRequest(now time.Time) protocol.Lend {
	requests := map[string]protocol.Lend{} // by their encoded needs
	for j := range s.loop.open.all() {
		if !s.loop.Cluster.IsLocal(j.home) {
			continue
		}
		needs, slots := j.coordinator.Lacks(now) // every coordinator must be called to start its timer
		if slots == 0 {
			continue
		}
		if key := string(protocol.Encode(needs)); requests[key].Slots == 0 {
			requests[key] = protocol.Lend{Needs: needs, Slots: slots}
		}
	}
	if len(requests) == 0 {
		return protocol.Lend{}
	}

	keys := slices.Sorted(maps.Keys(requests))
	next := slices.IndexFunc(keys, func(key string) bool { return key > s.lastNeeds })
	s.lastNeeds = keys[max(next, 0)]
	return requests[s.lastNeeds]
}

func (s *loans) accept(now time.Time, lent []scheduler.Node) {
	s.asking = false
	for _, n := range lent {
		if len(s.workers) < protocol.MaxBorrowed || s.workers[n.ID] != nil {
			s.workers[n.ID] = &borrowed{node: n, until: now.Add(loanTerm)}
		}
	}
	if len(lent) > 0 {
		s.loop.Logger.Info("borrowed workers from other regions", "nodes", len(lent))
		s.loop.refresh(now)
	}
}

// lend answers another region's request for workers.
func (e *Engine) lend(ctx context.Context, _ peer.ID, q *protocol.Lend) (*protocol.LendAnswer, error) {
	lent := candidate.Lendable(e.Cluster.Nodes(), q)
	if len(lent) == 0 { // an idle region may not know its members' capabilities yet
		e.Cluster.Discover(ctx)
		lent = candidate.Lendable(e.Cluster.Nodes(), q)
	}
	return &protocol.LendAnswer{Lent: lent}, nil
}
