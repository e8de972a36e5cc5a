package engine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/sorting"
	"github.com/meshnode/meshnode/internal/core/job/candidate"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// borrowEvery is how often a coordinator checks whether it needs workers from other regions.
	borrowEvery = time.Second
	// loanTerm is how long a borrowed worker gets offers after it was lent, or last claimed a task.
	loanTerm = 10 * time.Second
	// maxBorrowed bounds the borrowed workers, each of which costs a connection.
	maxBorrowed = 16
)

// borrowed is a worker from another region.
type borrowed struct {
	node      scheduler.Node
	until     time.Time
	connected bool // at some time
}

// loans tracks the borrowed workers. The loop owns it.
type loans struct {
	loop    *loop
	workers map[peer.ID]*borrowed
	checked time.Time
	asking  bool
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
		nodes = append(nodes, n)
	}
	return nodes
}

// renew records that a remote worker claims tasks of this region. It may have been lent to an
// earlier coordinator, or have stolen them.
func (s *loans) renew(now time.Time, from peer.ID, boot uint64) {
	b := s.workers[from]
	if b == nil || b.node.Boot != boot {
		if len(s.workers) >= 2*maxBorrowed {
			return
		}
		b = &borrowed{node: scheduler.Node{ID: from, Boot: boot}}
		s.workers[from] = b
		defer s.loop.refresh(now)
	}
	b.until = now.Add(loanTerm)
	b.connected = true
}

// borrow asks other regions for workers if tasks are waiting that no local node has room for.
func (s *loans) borrow(now time.Time) {
	l := s.loop
	if s.asking || now.Sub(s.checked) < borrowEvery || len(s.workers) >= maxBorrowed {
		return
	}
	s.checked = now
	if len(l.Cluster.RegionContacts()) == 0 {
		return
	}
	var q protocol.Lend
	for j := range l.open.all() {
		if !l.Cluster.IsLocal(j.home) {
			continue
		}
		if needs, slots := j.coordinator.Lacks(now); slots > 0 && q.Slots == 0 { // every coordinator must be called to start its timer
			q = protocol.Lend{Needs: needs, Slots: slots}
		}
	}
	if s.asking = q.Slots > 0; !s.asking {
		return
	}
	isCapable := func(n scheduler.Node) bool { return n.Can(q.Needs) == "" && !n.Paused }
	q.Busy = !slices.ContainsFunc(l.Cluster.Nodes(), isCapable) // the tasks have no queue to wait in here
	l.background(func(ctx context.Context) func(time.Time) {
		lent := l.requestLoans(ctx, q)
		return func(now time.Time) { s.accept(now, lent) }
	})
}

func (s *loans) accept(now time.Time, lent []protocol.Lent) {
	s.asking = false
	for _, w := range lent {
		if len(s.workers) >= maxBorrowed && s.workers[w.Peer] == nil {
			break
		}
		s.workers[w.Peer] = &borrowed{node: scheduler.Node{ID: w.Peer, Boot: w.Boot, Slots: w.Slots, Load: w.Load, Has: w.Has}, until: now.Add(loanTerm)}
	}
	if len(lent) > 0 {
		s.loop.Logger.Info("borrowed workers from other regions", "nodes", len(lent))
		s.loop.refresh(now)
	}
}

// requestLoans asks regions for workers, those with the most free slots first, until it has enough.
func (d *deps) requestLoans(ctx context.Context, q protocol.Lend) []protocol.Lent {
	regions, contacts := d.Cluster.Regions(), d.Cluster.RegionContacts()
	sorting.StableBy(regions, func(a, b region.Info) int { return cmp.Compare(b.Free, a.Free) })
	var out []protocol.Lent
	for _, r := range regions {
		if r.Own || q.Slots <= 0 || len(out) >= maxBorrowed {
			continue
		}
		a, err := cluster.AskAny(ctx, d.Cluster, contacts[r.Name], protocol.LendCall, &q, rpc.CallWait)
		if err != nil || len(a.Lent) == 0 {
			continue
		}
		if _, err := d.Cluster.FetchRegion(ctx, r.Name); err != nil { // for their addresses
			continue
		}
		for _, w := range a.Lent {
			lent := scheduler.Node{ID: w.Peer, Has: w.Has} // an earlier release ignores some needs
			if d.Cluster.RegionOf(w.Peer) == r.Name && lent.Can(q.Needs) == "" {
				d.Cluster.SetCapabilities(w.Peer, w.Boot, w.Has)
				q.Slots -= max(0, w.Slots-w.Load) // the next region may have room
				out = append(out, w)
			}
		}
	}
	return out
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
