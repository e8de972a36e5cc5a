package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// MaxPiecesPlaced bounds the pieces in one placement, because a node takes either all of them or none.
const MaxPiecesPlaced = 8

// renewCall moves the end of an owner's segment leases; see Segments.Renew.
var renewCall = protocol.Call[renewal, protocol.PlainAnswer]{Number: 49, Name: "renew"}

type renewal struct {
	Owner protocol.CID `cbor:"1,keyasint"`
	Until int64        `cbor:"2,keyasint,omitempty"` // Unix time; 0 ends the leases
}

// Bounded implements protocol.Question.
func (q renewal) Bounded() bool { return q.Owner.Defined() && q.Until >= 0 }

// Renew moves the end of an owner's segment leases on all live nodes. The zero time ends them.
func (s *Service) Renew(ctx context.Context, owner protocol.CID, until time.Time) {
	alive := s.cluster.Alive()
	fanout.Each(len(alive), alive, func(_ int, id peer.ID) {
		if _, err := rpc.Ask(ctx, s.cluster.Wire, id, renewCall, &renewal{owner, Unix(until)}, waitFor(s.cluster, id, rpc.CallWait)); err != nil {
			s.log.Debug("failed to renew or end leases", "node", id, "error", err)
		}
	})
}

func (s *Server) renew(_ context.Context, _ peer.ID, q *renewal) (*protocol.PlainAnswer, error) {
	var until time.Time
	if q.Until != 0 {
		until = time.Unix(min(q.Until, s.service.cluster.Clock.Now().Add(protocol.MaxLife).Unix()), 0)
	}
	return &protocol.PlainAnswer{}, s.service.Segments.Renew(q.Owner, until)
}

// LayOut returns the pieces of content that is in this region, and stores the documents of its segments in p.
func (s *Service) LayOut(ctx context.Context, p storage.Putter, root protocol.CID) (storage.Layout, error) {
	layout, err := storage.LayOut(ctx, s.Streamer(), p, root)
	return layout, NotFound(root, err)
}

// PinnedPieces returns the leases that a spread pin asks for, on whichever nodes.
func (s *Service) PinnedPieces(ctx context.Context, root protocol.CID, copies int) ([]scheduler.Item, error) {
	layout, err := s.LayOut(ctx, storage.Discard, root)
	if err != nil {
		return nil, err
	}
	return itemsOf(layout.Segments, layout.Inner, protocol.SegmentLease{Owner: root, Copies: copies}), nil
}

// PlacePieces places the pieces of spread content as p describes, each with its own key. It returns the
// lowest number of copies of any. This node must have the documents of the segments.
func (s *Service) PlacePieces(ctx context.Context, pieces storage.Layout, p Placement) (int, error) {
	capacities, storing := s.cluster.AwaitCapacities(ctx, p.Copies), s.cluster.Storing()
	if silent := s.cluster.SilentStationary(capacities); len(silent) > 0 {
		err := fmt.Errorf("no copy could be made on a stationary node: node %s is online but does not respond", silent[0])
		return 0, cmp.Or(ctx.Err(), err)
	}
	last := s.cluster.HolderRanking()
	rank := func(c protocol.CID) []peer.ID { return capacities.Rank(pieceKey(c), storing) }
	batcher := pieceBatcher{self: s.cluster.ID(), rank: rank, portables: last}
	p.Shallow = false
	segments := batcher.batches(p, pieces.Segments)
	p.Shallow = true
	return s.placeAll(ctx, append(segments, batcher.batches(p, pieces.Inner)...))
}

func pieceKey(piece protocol.CID) string { return scheduler.SegmentKey(scheduler.SegmentBucket(piece)) }

// replicatePieces places pieces on the first nodes in their weighted rank order. A node that does not take
// them passes them to the next. Copies on later nodes, such as a writer's cache, neither count nor get a lease.
func (s *Service) replicatePieces(ctx context.Context, p Placement) (placed scheduler.Placed, err error) {
	order := s.cluster.Capacities(ctx).Rank(p.Key, s.cluster.Storing())
	if p.Stays || p.among != nil {
		order = holdersFirst(order, p.Keep)
	}
	order = s.cluster.HolderRanking().LastKeeping(order, p.Keep)
	if self := s.cluster.ID(); p.SelfLast && slices.Contains(order, self) {
		order = append(s.cluster.Others(order), self)
	}
	var made []scheduler.Made
	for n := min(p.Copies, len(order)); n <= len(order); n++ {
		p.leased = order[:n]
		p.subset = n < len(order)
		placed, err = s.replicateOn(ctx, p, p.leased)
		made = append(made, placed.Made...)
		if err != nil || placed.Reaches(p.Copies) {
			break
		}
		if p.among != nil { // it is out of date, so the same nodes try again with all others as sources
			p.among = nil
			n--
		}
	}
	placed.Made = made
	return placed, err
}

// FindSegments describes where the pieces of spread content are, for which some copies were requested.
func (s *Service) FindSegments(ctx context.Context, root protocol.CID, copies int) (*api.Segments, error) {
	out := &api.Segments{CopiesWanted: min(copies, len(s.cluster.Storing())), Holders: map[peer.ID]int{}}
	layout, err := s.LayOut(ctx, storage.Discard, root)
	if errors.Is(err, api.ErrNotFound) { // an inner block is missing
		return out, ctx.Err()
	} else if err != nil {
		return nil, err
	}
	found := s.Find(ctx, Query{Roots: layout.Segments, Blocks: layout.Inner})
	out.Count = len(layout.Segments)
	out.Copies = len(s.cluster.Alive()) // lowered to that of the rarest piece
	for _, c := range slices.Concat(layout.Segments, layout.Inner) {
		out.Copies = min(out.Copies, len(found[c]))
		if s.OnlyPortable(found[c]) {
			out.OnlyPortable = true
		}
	}
	for _, c := range layout.Segments {
		if len(found[c]) == 0 {
			out.Missing++
		}
		for _, id := range found[c] {
			out.Holders[id]++
		}
	}
	return out, ctx.Err()
}

// OnlyPortable reports whether something has only portable holders, although a stationary storing node is live.
func (s *Service) OnlyPortable(holders []peer.ID) bool {
	portables := s.cluster.HolderRanking()
	if len(holders) == 0 || len(portables.Stationary(holders)) > 0 {
		return false
	}
	return len(portables.Stationary(s.cluster.Storing())) > 0
}
