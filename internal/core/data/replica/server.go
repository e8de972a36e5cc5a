package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// maxHolds bounds the fetches that a node runs at once for other nodes.
const maxHolds = 8

// ErrDraining is the response of a draining node to a request to store something.
var ErrDraining = errors.New(scheduler.DrainRefusal)

// Ledgers is the server's access to job ledgers. A copy of a task's result counts only together
// with its receipt (rule R2).
type Ledgers interface {
	// CheckReceipts verifies the receipts of a peer's request. The returned function stores them.
	CheckReceipts(ctx context.Context, from peer.ID, q *protocol.Hold) (store func() error, err error)
	// Vouched returns the results for which this node has a receipt. The value is true if the
	// receipt is known to contain the result itself.
	Vouched(ctx context.Context, job protocol.CID, results []protocol.CID) map[protocol.CID]bool
	// HasEnded reports whether this node has the ledger of an ended job, up to its result.
	HasEnded(ctx context.Context, job protocol.CID) bool
}

// Server answers the requests of other nodes to store and to confirm copies.
//
// It flushes a copy and its lease before it confirms them. A placement counts no copy without that answer, not even
// its own node's, so no power failure can lose a copy that was counted.
type Server struct {
	service *Service
	ledgers Ledgers
	holds   *semaphore.Weighted
	flush   func() error // the store's Sync
}

// NewServer returns a Server and registers its RPC handlers. Shortage returns the count that goes
// with each response to a probe. Evict makes room for a copy, and reports whether it has freed any.
func NewServer(service *Service, ledgers Ledgers, shortage func() *protocol.Short, evict func(context.Context) bool) *Server {
	s := &Server{service: service, ledgers: ledgers, holds: semaphore.NewWeighted(maxHolds), flush: service.store.Sync}
	service.Space.evict = evict
	w := service.cluster.Wire
	rpc.Handle(w, protocol.HoldCall, func(ctx context.Context, from peer.ID, q *protocol.Hold) (*protocol.PlainAnswer, error) {
		err := s.hold(ctx, from, q)
		if err == nil {
			err = s.flush()
		}
		return &protocol.PlainAnswer{Answerer: service.Room()}, err
	})
	rpc.Handle(w, protocol.HeldCall, func(ctx context.Context, _ peer.ID, q *protocol.Held) (*protocol.HeldAnswer, error) {
		held, err := s.held(ctx, q)
		a := &protocol.HeldAnswer{
			Answerer: service.Room(), Held: held, InUse: service.cluster.Usage(), Short: shortage(), Space: new(service.store.Space()),
		}
		a.Space.Disk = service.cluster.Disk()
		a.SetCapabilities(service.cluster.Capabilities())
		return a, err
	})
	rpc.Handle(w, protocol.FindCall, s.find)
	rpc.Handle(w, inventoryCall, s.inventory)
	rpc.Handle(w, renewCall, s.renew)
	rpc.Handle(w, writingCall, s.writing)
	return s
}

// Room returns the part of a response that says whether this node's disk is full.
func (s *Service) Room() protocol.Answerer { return protocol.Answerer{Full: s.store.Room() != nil} }

// Quiesce waits for the fetches that are in progress. A draining node starts no new ones.
func (s *Server) Quiesce(ctx context.Context) error {
	if err := s.holds.Acquire(ctx, maxHolds); err != nil {
		return err
	}
	s.holds.Release(maxHolds)
	return nil
}

// hold fetches the missing blocks of a request. It stores the receipts last: a coordinator that
// accepted a receipt earlier would start the tasks that read the result before it had arrived.
func (s *Server) hold(ctx context.Context, from peer.ID, q *protocol.Hold) error {
	if len(q.Roots)+len(q.Blocks) > MaxRoots || len(q.Sources) > protocol.MaxSources {
		return fmt.Errorf("a request may name at most %d roots and %d sources", MaxRoots, protocol.MaxSources)
	}
	if slices.Contains(q.Roots, "") {
		return errors.New("a root must not be empty")
	}
	if err := s.holds.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.holds.Release(1)
	if s.service.cluster.Leaving() { // checked inside the semaphore, for Quiesce
		return ErrDraining
	}
	storeReceipts, err := s.ledgers.CheckReceipts(ctx, from, q) // the smallest results arrive in receipts
	if err != nil {
		return err
	}
	release, err := s.fetch(ctx, q)
	if err != nil {
		return fmt.Errorf("making a copy: %w", err)
	}
	defer release()
	if len(q.Leases) > 0 {
		return s.service.Segments.add(q.Roots, q.Blocks, q.Leases)
	}
	if q.Until != 0 || len(q.Receipts) == 0 { // otherwise the ledger keeps the copies
		if err := s.service.Leases.take(q.Roots, q.Blocks, q.Until, cmp.Or(q.For, q.Job)); err != nil {
			return err
		}
	}
	return storeReceipts()
}

// held reports which roots and blocks this node holds, and leases them if the query says for how long.
func (s *Server) held(ctx context.Context, q *protocol.Held) ([]bool, error) {
	var items []itemRef
	for _, c := range q.Roots {
		items = append(items, itemRef{Root: c, Job: q.Job})
	}
	for _, c := range q.Blocks {
		items = append(items, itemRef{Root: c, Job: q.Job, Kind: scheduler.ItemBlock})
	}
	if len(items) > MaxRoots {
		return nil, fmt.Errorf("a request may name at most %d roots", MaxRoots)
	}
	leasing := q.Until != 0 || len(q.Leases) > 0
	held, err := s.check(ctx, items, leasing)
	switch {
	case err != nil || !slices.Contains(held, true):
		return held, err
	case !leasing && q.Job.Defined(): // the ledger keeps the results of tasks
		return held, s.flush()
	case !leasing: // a search, which counts no copy
		return held, nil
	}

	var roots, blocks []protocol.CID
	for i, item := range items {
		switch {
		case held[i] && item.Kind == scheduler.ItemDAG:
			roots = append(roots, item.Root)
		case held[i]:
			blocks = append(blocks, item.Root)
		}
	}
	if len(q.Leases) > 0 {
		err = s.service.Segments.add(roots, blocks, q.Leases)
	} else {
		err = s.service.Leases.take(roots, blocks, q.Until, q.For)
	}
	if err != nil {
		return nil, err
	}
	if err := s.flush(); err != nil {
		return nil, err
	}
	still, err := s.check(ctx, items, true) // a collection may have run before the lease began
	for i := range still {
		still[i] = still[i] && held[i] // what has arrived since has no lease
	}
	return still, err
}

// check reports which items this node holds. A shuffle in scratch files ends with its job, so it
// counts as the result of a task, but not as content that must last.
func (s *Server) check(ctx context.Context, items []itemRef, mustLast bool) ([]bool, error) {
	vouched := s.vouched(ctx, items)
	held := make([]bool, len(items))
	for i, item := range items {
		var err error
		switch inReceipt, hasReceipt := vouched[item.Job][item.Root]; {
		case !item.Root.Defined(), item.Job != "" && !hasReceipt:
		case inReceipt:
			held[i] = true
		case s.service.Shedder.denies(item.Root, mustLast):
		case item.Kind == scheduler.ItemLedger:
			held[i] = s.ledgers.HasEnded(ctx, item.Root)
		case item.Kind == scheduler.ItemBlock:
			held[i], err = s.service.store.Has(ctx, item.Root)
		case item.Job != "" || !mustLast:
			held[i], err = s.service.store.HasResult(ctx, item.Root)
		default:
			held[i], err = s.service.store.Complete(ctx, item.Root)
		}
		if held[i] && item.Owner.Defined() {
			held[i], err = s.service.Segments.has(scheduler.Item{Root: item.Root, Owner: item.Owner, Copies: item.Copies})
		}
		if err != nil {
			return nil, err
		}
	}
	return held, nil
}

// vouched returns the result of Ledgers.Vouched for each job that some items name.
func (s *Server) vouched(ctx context.Context, items []itemRef) map[protocol.CID]map[protocol.CID]bool {
	results := map[protocol.CID][]protocol.CID{}
	for _, item := range items {
		if item.Job != "" {
			results[item.Job] = append(results[item.Job], item.Root)
		}
	}
	vouched := map[protocol.CID]map[protocol.CID]bool{}
	for job, roots := range results {
		vouched[job] = s.ledgers.Vouched(ctx, job, roots)
	}
	return vouched
}

// find locates DAGs in this region for a node of another one.
func (s *Server) find(ctx context.Context, _ peer.ID, q *protocol.Find) (*protocol.FindAnswer, error) {
	found := s.service.locateHere(ctx, q.Roots, 2*cluster.StragglerWait)
	out := make([]protocol.Holders, len(q.Roots))
	for i, root := range q.Roots {
		if at := found[root]; at != nil {
			out[i] = protocol.Holders{Peers: at.peers[:min(len(at.peers), protocol.MaxCopies)], Alone: at.rootOnly}
		}
	}
	return &protocol.FindAnswer{Found: out}, nil
}
