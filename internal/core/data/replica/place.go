package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// MaxHoldFailures is how many nodes may refuse a best-effort copy before it is given up.
	MaxHoldFailures = 3
	// parallelPlacements bounds the placements that one call runs at once.
	parallelPlacements = 16
	// parallelQueries bounds the RPCs in flight for one query to one node. In sequence, the results
	// of a large job would take hundreds of round trips.
	parallelQueries = 8
)

// Receipts maps the results of a job to the receipts that identify them.
type Receipts = map[protocol.CID]protocol.SignedReceipt

// Placement asks for min(Copies, live storing nodes) copies of each root.
type Placement struct {
	Key    string // determines the rank order in which nodes get copies
	Roots  []protocol.CID
	Copies int
	// Shallow places only the root blocks, without the blocks that they link to.
	Shallow bool
	// Ranked counts only the copies on the first nodes in rank order, unless these cannot take one.
	// Otherwise existing copies count wherever they are.
	Ranked bool
	// Keep lists the portable nodes that hold the roots already. They rank before the other portable ones.
	Keep []peer.ID
	// Stays makes the stationary nodes of Keep rank first too. It applies only to pieces.
	Stays bool
	// Shares, if it is set, makes PlacePieces leave each piece on the nodes that have most of it.
	Shares Shares
	// Spared, if it is set, is the last resort as a source. Relays may have a part of the roots, and are asked before it.
	Spared peer.ID
	Relays []peer.ID
	// Background makes the transfers yield to those that tasks and readers wait for.
	Background bool
	// Class decides how much of a holder's store the copies may take. Unless the placement is in the
	// background, a copy of something that no storing node has is of protocol.SpaceLast instead.
	Class protocol.SpaceClass
	// Upload replaces Class for content that a user writes, and can still be refused. All its copies leave the
	// reserve to the holders' tasks.
	Upload bool
	// Until is how long holders keep the copies if nothing else does. Zero leaves it to the holder.
	Until time.Time
	// For is the job that needs the copies until then, if any. Its removal frees them.
	For protocol.CID
	// Job and Receipts are set for the results of tasks, which count only with their receipts.
	Job      protocol.CID
	Receipts Receipts
	// Leases is set for pieces of spread content. It replaces Until and For.
	Leases []protocol.SegmentLease
	// Rolling, if it is set, makes each lease that is not pinned end this long after the request for it.
	Rolling time.Duration
	// SelfLast moves this node to the end of the rank order of pieces, because it needs its space. That may
	// skip the only stationary node, so the pieces must be placed again without it before a write returns.
	SelfLast bool
	// Verify counts a copy only after all its blocks have been read and hashed, and replaces the damaged
	// ones. OnVerified, if it is set, is called concurrently with the bytes of each step.
	Verify     bool
	OnVerified func(bytes int64)
	// Skipped, unless it is nil, is set by Place if a root is only on portable nodes because the stationary
	// ones are full.
	Skipped *atomic.Bool

	leased []peer.ID // the nodes that get Leases
	subset bool      // only some of the storing nodes count
	among  []peer.ID // the nodes that together have all blocks of the roots, or nil if those are unknown
}

// classFor returns the class of the copies in a request.
func (p *Placement) classFor(a scheduler.Ask) protocol.SpaceClass {
	if p.Upload {
		return protocol.SpaceCopy
	}
	if a.First && !p.subset && !p.Background {
		return protocol.SpaceLast
	}
	return p.Class
}

// leasesFor returns the leases in a request to a node.
func (p *Placement) leasesFor(id peer.ID, now time.Time) []protocol.SegmentLease {
	if !slices.Contains(p.leased, id) {
		return nil
	}
	leases := slices.Clone(p.Leases)
	for i, l := range leases {
		leases[i].Stays = p.Stays && l.Pinned()
		if p.Rolling > 0 && !l.Pinned() {
			leases[i].Until = now.Add(p.Rolling).Unix()
		}
	}
	return leases
}

// Replicate carries out a placement and verifies it. It fails only if ctx is canceled; see
// PlacementError for the outcome.
func (s *Service) Replicate(ctx context.Context, p Placement) (scheduler.Placed, error) {
	if p.Verify {
		return s.replicateVerified(ctx, p)
	}
	if len(p.Leases) > 0 {
		return s.replicatePieces(ctx, p)
	}
	storing := s.cluster.Storing()
	if !p.Ranked || p.Copies >= len(storing) {
		return s.replicateOn(ctx, p, storing)
	}
	first := p
	first.subset = true
	order := s.cluster.HolderRanking().LastKeeping(scheduler.Rank(p.Key, storing), p.Keep)
	placed, err := s.replicateOn(ctx, first, order[:p.Copies])
	if err != nil || placed.Reaches(p.Copies) || len(placed.Lost) == len(p.Roots) {
		return placed, err
	}
	made := placed.Made
	placed, err = s.replicateOn(ctx, p, s.cluster.Storing())
	placed.Made = append(made, placed.Made...)
	return placed, err
}

// replicateOn counts only the copies on the given nodes. If no node holds a whole DAG, as with a
// result whose parts are on different nodes, the new holders gather it.
func (s *Service) replicateOn(ctx context.Context, p Placement, nodes []peer.ID) (scheduler.Placed, error) {
	alive := s.cluster.Alive()
	if p.among != nil {
		isUninvolved := func(id peer.ID) bool { return !slices.Contains(p.among, id) && !slices.Contains(nodes, id) }
		alive = slices.DeleteFunc(slices.Clone(alive), isUninvolved)
	}
	run := func(begin func(string, []protocol.CID, int, []peer.ID, []peer.ID) *scheduler.Placement) (scheduler.Placed, error) {
		machine := begin(p.Key, p.Roots, p.Copies, alive, nodes)
		machine.RankLast(s.cluster.HolderRanking())
		machine.Spare(p.Spared, p.Relays)
		if err := s.cluster.Wire.Drive(ctx, machine, s.Asker(p)); err != nil {
			return scheduler.Placed{}, err
		}
		placed := machine.Result()
		if placed.Reaches(p.Copies) || !p.subset { // otherwise further stationary nodes are still to be asked
			s.cluster.WarnSkipped(placed.Skipped)
		}
		return placed, nil
	}
	if p.Shallow {
		return run(scheduler.NewJoining)
	}
	if p.among != nil {
		return run(scheduler.NewGathering)
	}
	placed, err := run(scheduler.NewPlacement)
	if err != nil || len(placed.Lost) == 0 {
		return placed, err
	}
	if p.Job == "" && s.Exist(ctx, placed.Lost) {
		return run(scheduler.NewGathering)
	}
	return placed, nil
}

// PlacementError returns nil if a placement made enough copies, api.ErrNotFound if no live node has
// one of its roots, storage.ErrFull if none has room, and otherwise an error that gives the reason. An upload also
// fails with storage.ErrFull if it gets one copy only because the other nodes are full.
func PlacementError(p Placement, placed scheduler.Placed) error {
	switch {
	case placed.Enough() && p.Upload && placed.Copies < min(2, p.Copies, placed.Nodes):
		text := fmt.Sprintf("only one node has room for %s, and its loss would lose the data; free some space, or accept that with --copies 1", p.Roots[0])
		return cause.Mark(errors.New(text), storage.ErrFull)
	case placed.Enough():
		return nil
	case len(placed.Lost) > 0:
		return fmt.Errorf("%w: %s", api.ErrNotFound, placed.Lost[0])
	case placed.Want == 0 && placed.Full:
		return cause.Mark(fmt.Errorf("no node has room for %s: %s", p.Roots[0], placed.Why), storage.ErrFull)
	case placed.Want == 0:
		return fmt.Errorf("no copy of %s could be made: %s", p.Roots[0], placed.Why)
	case placed.LacksStationary:
		return fmt.Errorf("no copy of %s could be made on a stationary node: %s", placed.Lacks, placed.Why)
	}
	return fmt.Errorf("only %d of %d copies of %s could be made: %s", placed.Copies, placed.Want, placed.Lacks, placed.Why)
}

// Place carries out a placement and returns the lowest number of copies of any root. It fails as
// described at PlacementError.
func (s *Service) Place(ctx context.Context, p Placement) (copies int, err error) {
	placed, err := s.Replicate(ctx, p)
	if err != nil {
		return 0, err
	}
	if p.Skipped != nil && len(placed.Skipped) > 0 {
		p.Skipped.Store(true)
	}
	return placed.Copies, PlacementError(p, placed)
}

// PlacePinned places DAGs on the nodes that store their pins, and returns the lowest number of
// copies of any root. The holders keep them for PinLease while the pins are being written; see Writing.
func (s *Service) PlacePinned(ctx context.Context, roots []protocol.CID, copies int) (int, error) {
	return s.PlaceForPins(ctx, roots, Placement{Copies: copies})
}

// PlaceForPins is like PlacePinned, with the copies and the other options of p.
func (s *Service) PlaceForPins(ctx context.Context, roots []protocol.CID, p Placement) (int, error) {
	storing, last := s.cluster.Storing(), s.cluster.HolderRanking()
	byHolders := map[string][]protocol.CID{}
	for _, c := range roots {
		key := fmt.Sprint(slices.Sorted(slices.Values(pins.Replicas(c, p.Copies, storing, last))))
		byHolders[key] = append(byHolders[key], c)
	}
	p.Ranked = true
	p.Until = s.Leases.PinEnd()
	var all []Placement
	for _, roots := range byHolders {
		p.Key = PinKey(roots[0])
		p.Roots = roots
		all = append(all, p)
	}
	return s.placeAll(ctx, all)
}

// placeAll is like Place for several placements.
func (s *Service) placeAll(ctx context.Context, all []Placement) (int, error) {
	held, err := fanout.Map(ctx, parallelPlacements, all, s.Place)
	if err != nil {
		return 0, err
	}
	return slices.Min(append(held, protocol.MaxCopies)), nil
}

// PinKey returns the placement key of a pinned DAG, which is also that of its pins.
func PinKey(root protocol.CID) string { return scheduler.KeepKey(pins.Bucket(root)) }

// Asker returns the function that sends the AskHeld and AskHold questions of a state machine. It
// uses only p's lease, priority, job and receipts. The machine decides when a node is too slow, from
// its heartbeats, so the RPCs have no timeout.
func (s *Service) Asker(p Placement) rpc.RequestFunc {
	held := func(ctx context.Context, a scheduler.Ask, roots, blocks []protocol.CID) (scheduler.Reply, error) {
		q := &protocol.Held{Roots: roots, Blocks: blocks, Job: p.Job, Until: Unix(p.Until), For: p.For, Leases: p.leasesFor(a.To, s.cluster.Clock.Now())}
		answer, err := rpc.Ask(ctx, s.cluster.Wire, a.To, protocol.HeldCall, q, rpc.HoldWait)
		r := rpc.ReplyOf(answer)
		if err == nil {
			s.cluster.Observe(ctx, a.To, answer)
			r.Held = answer.Held
		}
		return r, err
	}
	hold := func(ctx context.Context, a scheduler.Ask, roots, blocks []protocol.CID) (scheduler.Reply, error) {
		q := &protocol.Hold{
			Roots: roots, Blocks: blocks, Sources: a.Sources, Job: p.Job, Class: p.classFor(a),
			Until: Unix(p.Until), For: p.For, Leases: p.leasesFor(a.To, s.cluster.Clock.Now()), Background: p.Background,
		}
		for _, c := range slices.Concat(roots, blocks) {
			if r, ok := p.Receipts[c]; ok {
				q.Receipts = append(q.Receipts, r)
			}
		}
		return s.Hold(ctx, a.To, q)
	}
	return func(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
		if a.Question == scheduler.AskHeld {
			return askInParts(ctx, a, held)
		}
		return holdInParts(ctx, a, hold)
	}
}

// partAsker sends a question about some of its roots and blocks in one RPC.
type partAsker func(ctx context.Context, a scheduler.Ask, roots, blocks []protocol.CID) (scheduler.Reply, error)

var errRestarted = errors.New("the node restarted while it was responding")

// holdInParts asks a node for as many copies as it has room for, in order. A node takes all of a request or
// nothing, so after a refusal for lack of space the requests get smaller.
func holdInParts(ctx context.Context, a scheduler.Ask, hold partAsker) (scheduler.Reply, error) {
	all := slices.Concat(a.Roots, a.Blocks)
	var boot uint64
	for took, size := 0, MaxRoots; ; {
		part := all[took:min(took+size, len(all))]
		roots := min(max(0, len(a.Roots)-took), len(part))
		r, err := hold(ctx, a, part[:roots], part[roots:])
		if took > 0 && r.Boot != boot {
			return r, cmp.Or(err, errRestarted)
		}
		boot, r.Took = r.Boot, took
		switch {
		case err == nil && took+len(part) == len(all):
			return r, nil
		case err == nil:
			took += len(part)
		case r.Full && len(part) > 1:
			size = len(part) / 2
		default:
			return r, err
		}
	}
}

// askInParts sends a question in as many RPCs as it needs, and merges the responses.
func askInParts(ctx context.Context, a scheduler.Ask, ask partAsker) (scheduler.Reply, error) {
	replies, err := fanout.Map(ctx, parallelQueries, inCalls(a.Roots, a.Blocks), func(ctx context.Context, part callPart) (scheduler.Reply, error) {
		return ask(ctx, a, part.roots, part.blocks)
	})
	all := scheduler.Reply{Boot: replies[0].Boot}
	for _, r := range replies {
		all.Draining = all.Draining || r.Draining
		all.Full = all.Full || r.Full
		all.Held = append(all.Held, r.Held...)
		if err == nil && r.Boot != all.Boot {
			err = errRestarted
		}
	}
	if err != nil {
		all.Held = nil
	}
	return all, err
}

// Unix returns the wire form of a lease's end, which is 0 for the zero time.
func Unix(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.Unix()
}

// Hold asks one node to store copies.
func (s *Service) Hold(ctx context.Context, id peer.ID, q *protocol.Hold) (scheduler.Reply, error) {
	answer, err := rpc.Ask(ctx, s.cluster.Wire, id, protocol.HoldCall, q, rpc.HoldWait)
	return rpc.ReplyOf(answer), err
}

// Offer asks the targets in order until enough of them have stored copies. It is best effort, and
// does not verify the copies. The targets must be of one region. The size of a copy may be 0 if it is small.
//
// Portable targets are asked last. The copy of a portable node does not replace one on a stationary target,
// and it waits for at least one of those for as long as that one sends heartbeats.
func (s *Service) Offer(ctx context.Context, targets []peer.ID, copies int, q *protocol.Hold, size int64) {
	if len(targets) == 0 {
		return
	}
	portables := s.cluster.PortableHolders(s.cluster.RegionOf(targets[0]))
	isPortable := portables[s.cluster.ID()]
	if isPortable && len(portables.Stationary(targets)) > copies {
		copies++
	}
	h := scheduler.NewHedge(copies, portables.Last(slices.Clone(targets)), MaxHoldFailures)
	h.SetCopySize(size)
	if isPortable {
		h.PreferStationary(portables)
	}
	_ = s.cluster.Wire.Drive(ctx, rpc.Hedged{Hedge: h}, func(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
		return s.Hold(ctx, a.To, q)
	})
	if len(h.Did()) < copies {
		s.log.Debug("copies were refused", "held", len(h.Did()), "wanted", copies, "error", h.Why())
	}
}

// Offsite places one copy of a DAG in another region, if there is one, so that it survives the loss
// of a site. It is best effort and runs in the background.
func (s *Service) Offsite(root protocol.CID) {
	contacts := slices.Concat(slices.Collect(maps.Values(s.cluster.RegionContacts()))...)
	if len(contacts) == 0 {
		return
	}
	s.group.Run(func(ctx context.Context) {
		sources := s.HoldersOf(ctx, root)
		if len(sources) == 0 {
			return
		}
		q := &protocol.Hold{Roots: []protocol.CID{root}, Sources: sources[:min(len(sources), protocol.MaxCopies)], Class: protocol.SpaceCopy}
		for _, id := range contacts {
			if !s.cluster.HasRole(id, protocol.RoleStore) {
				continue
			}
			if _, err := s.Hold(ctx, id, q); err == nil {
				return
			}
		}
	})
}

var errTooLarge = errors.New("too large to send inline")

// smallBlocks refuses the blocks that are too large to send inline, without reading and hashing them.
type smallBlocks struct{ store *storage.Store }

func (b smallBlocks) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if size, err := b.store.Size(ctx, c); err == nil && size > protocol.MaxSent {
		return nil, errTooLarge
	}
	return b.store.Get(ctx, c)
}

// Inline returns all blocks of some DAGs if they are local and small enough to send in a request.
func (s *Service) Inline(ctx context.Context, roots []protocol.CID) (blocks protocol.Sent, ok bool) {
	size, seen := 0, map[protocol.CID]bool{}
	for _, root := range roots {
		err := storage.Walk(ctx, smallBlocks{s.store}, root, func(c protocol.CID, data []byte) error {
			if seen[c] {
				return nil
			}
			seen[c] = true
			if size += len(data); size > protocol.MaxSent || len(blocks) == protocol.MaxRoots {
				return errTooLarge
			}
			blocks = append(blocks, protocol.SentBlock{CID: c, Data: data})
			return nil
		})
		if err != nil {
			return nil, false
		}
	}
	return blocks, true
}

// StoreInline stores the blocks that came with a request.
func (s *Service) StoreInline(ctx context.Context, sent protocol.Sent) error {
	blocks := make([]storage.Block, len(sent))
	for i, b := range sent {
		blocks[i] = storage.Block{CID: b.CID, Data: b.Data}
	}
	return s.store.PutBlocks(ctx, blocks)
}
