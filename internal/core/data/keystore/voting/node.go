package voting

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// suspectAfter is how long a request may take before the voters examine each other. Each then has voterWait to
	// respond, or is dropped.
	suspectAfter = 500 * time.Millisecond
	voterWait    = 2 * time.Second
	// pageWait bounds a request for a page.
	pageWait = 10 * time.Second
	// An operation gives up after offlineWait if it needs a node that is offline, and otherwise after liveWait.
	offlineWait = 3 * time.Second
	liveWait    = 20 * time.Second
	// growthWait is how long writes wait, once in each epoch, while more nodes could hold them.
	growthWait = time.Second
	// checkEvery spaces a node's requests to examine the voters.
	checkEvery = 250 * time.Millisecond
)

var (
	conflictBackoff = backoff.Policy{First: time.Millisecond, Max: 100 * time.Millisecond}
	stallBackoff    = backoff.Policy{First: 2 * time.Millisecond, Max: 100 * time.Millisecond}
)

// These errors make an operation try again.
var (
	errConflict = errors.New("another node is writing the key")
	errStalled  = errors.New("a voter has not done its part")
)

// ErrLegacy reports that the region has no voters yet, so that its keys are still among the entries.
var ErrLegacy = errors.New("the region has no voters yet")

// UnavailableError reports that an operation has given up.
type UnavailableError struct {
	Needed  []peer.ID // the nodes that it was waiting for; empty if the voters are still being chosen
	Offline bool      // they are offline, rather than slow
	IsFull  bool      // they have no room
	WasSent bool      // the write may still take effect
}

func (e *UnavailableError) Error() string { return e.Unwrap().Error() }

// Unwrap returns protocol.ErrUnconfirmed, disk.ErrFull or protocol.ErrNoQuorum.
func (e *UnavailableError) Unwrap() error {
	switch {
	case e.WasSent:
		return protocol.ErrUnconfirmed
	case e.IsFull:
		return disk.ErrFull
	}
	return protocol.ErrNoQuorum
}

// Node reads and writes the keys, and keeps the voters in order. Its operations are safe for concurrent use.
type Node struct {
	id    peer.ID
	voter *Voter
	world World

	mu        sync.Mutex
	checkedAt time.Time // when it last sent OpCheck
	tooFew    since     // when a write first found too few voters
	doubted   int64     // the time in the highest stamp of a write that may still take effect
	contact   contact

	running        atomic.Int64           // its reads and writes
	examined       atomic.Pointer[survey] // the last one of the upkeep
	lacksSuccessor atomic.Bool            // it is leaving, and the last upkeep has found no node to take its vote

	upkeep
	announcer
}

// NewNode returns the Node of a Voter.
func NewNode(v *Voter, w World) *Node { return &Node{id: v.cfg.ID, voter: v, world: w} }

// since is when something was first seen in an epoch.
type since struct {
	epoch Epoch
	at    time.Time
}

// elapsed returns the time since its first call in an epoch.
func (s *since) elapsed(e Epoch, now time.Time) time.Duration {
	if s.at.IsZero() || s.epoch != e {
		*s = since{e, now}
	}
	return now.Sub(s.at)
}

// attempt is one try of an operation, in one epoch.
type attempt struct {
	*Node
	config *Config
	wait   time.Duration
	failed Responses // of the voters that have stalled it
}

// askAll sends a request to some voters. It fails with errConflict or errStalled unless all of them do their part.
func (a *attempt) askAll(ctx context.Context, voters []peer.ID, q *Request) (Responses, error) {
	q.Epoch = a.config.Epoch
	began := a.world.Now()
	isHopeless := func(rs Responses) bool {
		if !q.Wait && a.world.Now().Sub(began) >= suspectAfter {
			a.check(ctx)
		}
		return rs.hasAnyFailed() || a.voter.Known().IsAfter(a.config)
	}
	rs := a.world.Ask(ctx, voters, q, a.wait, isHopeless)
	for id, r := range rs {
		if !r.is(Done) && !r.is(Conflict) {
			a.failed[id] = r
		}
	}
	switch {
	case len(a.failed) > 0:
		return rs, errStalled
	case len(filter(voters, rs.with(Done))) < len(voters):
		return rs, errConflict
	}
	return rs, nil
}

// retry calls try in the newest epoch, until it returns neither errConflict nor errStalled.
func (n *Node) retry(ctx context.Context, wait time.Duration, try func(*attempt) error) error {
	began := n.world.Now()
	for conflicts, stalls := 0, 0; ctx.Err() == nil; {
		s := n.voter.Standing()
		if s.Legacy && !s.HasLeftEntries() {
			return ErrLegacy
		}
		waited := n.world.Now().Sub(began)
		a := &attempt{Node: n, config: s.Known, wait: max(wait, waited/2), failed: Responses{}}
		err := errStalled
		if s.Known != nil && !slices.ContainsFunc(s.Known.Nodes(), n.world.View().isOffline) {
			err = try(a)
		}

		waited = n.world.Now().Sub(began)
		switch {
		case !errors.Is(err, errConflict) && !errors.Is(err, errStalled):
			return err
		case n.voter.Known().IsAfter(s.Known) && waited < liveWait:
			continue
		}
		if unavailable := a.giveUp(ctx, waited, stalls > 0); unavailable != nil && ctx.Err() == nil {
			return unavailable
		}
		if errors.Is(err, errConflict) {
			n.world.Sleep(ctx, n.upTo(conflictBackoff.Delay(conflicts)))
			conflicts++
		} else {
			n.check(ctx)
			n.world.Sleep(ctx, stallBackoff.Delay(stalls))
			stalls++
		}
	}
	return ctx.Err()
}

// giveUp returns the error of an operation that has waited long enough, or nil.
//
// The failure detector may be slower than that. A voter therefore also counts as offline if it has been silent through
// several attempts. One is not enough, because this node itself may have been frozen.
func (a *attempt) giveUp(ctx context.Context, waited time.Duration, hasStalledBefore bool) *UnavailableError {
	if waited < offlineWait || !hasStalledBefore && waited < liveWait {
		return nil
	}
	view := a.world.View().without(func(id peer.ID) bool {
		isOther := id != a.id && slices.Contains(a.config.Nodes(), id)
		return isOther && a.world.Now().Sub(a.world.HeardFrom(id)) >= offlineWait
	})
	if voters := a.config.Nodes(); len(a.failed) == 0 && slices.ContainsFunc(voters, view.isOffline) { // it has asked none
		a.failed = a.world.Ask(ctx, filter(voters, view.isAlive), &Request{Op: OpStatus, Epoch: a.config.Epoch}, suspectAfter, nil)
	}
	if needed := neededBy(a.config, a.failed, view); len(needed) > 0 {
		return &UnavailableError{Needed: needed, Offline: true}
	}
	if full := filter(a.config.Nodes(), a.failed.with(Full)); len(full) > 0 {
		return &UnavailableError{Needed: full, IsFull: true}
	}
	if waited < liveWait {
		return nil
	}
	return &UnavailableError{Needed: filter(a.config.Nodes(), func(id peer.ID) bool {
		r, hasFailed := a.failed[id]
		return hasFailed && r == nil
	})}
}

// check asks the voters to examine each other, without waiting. If too few are alive, it asks all storing members,
// whose responses carry any later epoch.
func (n *Node) check(ctx context.Context) {
	now := n.world.Now()
	n.mu.Lock()
	isDue := now.Sub(n.checkedAt) >= checkEvery
	if isDue {
		n.checkedAt = now
	}
	n.mu.Unlock()
	if !isDue {
		return
	}

	c, view := n.voter.Known(), n.world.View()
	to := c.Nodes()
	if c == nil || !c.hasQuorum(view.isAlive) {
		to = union(view.storing(), []peer.ID{n.id})
	}
	n.tell(ctx, filter(to, view.isAlive), &Request{Op: OpCheck})
}

// tell sends a request without waiting for the responses.
func (n *Node) tell(ctx context.Context, to []peer.ID, q *Request) {
	n.world.Ask(ctx, to, q, voterWait, func(Responses) bool { return true })
}

// awaitsGrowth reports whether a write should wait, because more nodes are about to become voters. A write right after
// a mesh has formed then survives the loss of its first node.
func (n *Node) awaitsGrowth(c *Config) bool {
	candidates := n.world.View().candidates()
	voting := filter(c.Nodes(), func(id peer.ID) bool { return slices.Contains(candidates, id) })
	if len(voting) >= min(len(candidates), protocol.DefaultCopies) {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.tooFew.elapsed(c.Epoch, n.world.Now()) < growthWait
}

// upTo returns a random duration.
func (n *Node) upTo(limit time.Duration) time.Duration {
	return time.Duration(n.world.Random() % uint64(limit))
}

func union(lists ...[]peer.ID) []peer.ID {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}
