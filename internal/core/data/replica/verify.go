package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// One request verifies at most maxVerified blocks, and ends after verifyBytes, so that even a slow
	// disk responds within verifyWait.
	maxVerified = 256
	verifyBytes = 16 << 20
	verifyWait  = time.Minute
	// parallelVerified bounds the requests in flight to one node, which hide the round trips of a long link.
	parallelVerified = 3
	// maxVerifyRounds bounds the placements of a verification, because a failing disk may damage each
	// new copy.
	maxVerifyRounds = 3
)

// verification is a placement whose copies count only after all their blocks have been read and hashed.
// A holder deletes the blocks that turn out to be damaged, so the next round replaces them.
type verification struct {
	service   *Service
	placement Placement
	blocks    [][]sizedBlock     // by root; nil until the root has a holder
	intact    map[peer.ID][]bool // by root
}

type sizedBlock struct {
	cid  protocol.CID
	size int64
}

func totalSize(blocks []sizedBlock) (size int64) {
	for _, b := range blocks {
		size += b.size
	}
	return size
}

// replicateVerified implements Placement.Verify.
func (s *Service) replicateVerified(ctx context.Context, p Placement) (placed scheduler.Placed, err error) {
	p.Verify = false
	v := &verification{service: s, placement: p, blocks: make([][]sizedBlock, len(p.Roots)), intact: map[peer.ID][]bool{}}
	var made []scheduler.Made
	for range maxVerifyRounds {
		if placed, err = s.Replicate(ctx, p); err != nil {
			return placed, err
		}
		made = append(made, placed.Made...)
		failure := v.verify(ctx, placed.Holders)
		if failure != nil {
			v.discount(&placed, failure)
		}
		if placed.Enough() {
			break
		}
		if failure != nil {
			continue // the holders have deleted what was damaged
		}
		if placed.Full || placed.Want == 0 || len(placed.Lost) > 0 {
			break // no other source would help
		}
		v.checkSources(ctx)
	}
	placed.Made = made
	return placed, ctx.Err()
}

// checkSources makes the other nodes delete their damaged copies. A placement that has tried to copy one of
// those fails, and then confirms no holders to verify.
func (v *verification) checkSources(ctx context.Context) {
	s, roots := v.service, v.placement.Roots
	q := Query{Roots: roots, Among: s.cluster.Others(s.cluster.Storing())}
	if v.placement.Shallow {
		q.Roots, q.Blocks = nil, roots
	}
	found := s.Find(ctx, q)
	holders := make([][]peer.ID, len(roots))
	for i, root := range roots {
		holders[i] = found[root]
	}
	_ = v.verify(ctx, holders) // the next round reports what is still wrong
}

// verify checks the copies that are not known to be intact. It fails if any of them is not.
func (v *verification) verify(ctx context.Context, holders [][]peer.ID) (failure error) {
	unchecked := map[peer.ID][]int{}
	for i, ids := range holders {
		if len(ids) > 0 && v.blocks[i] == nil {
			var err error
			if v.blocks[i], err = v.listBlocks(ctx, v.placement.Roots[i]); err != nil {
				failure = err
			}
		}
		for _, id := range ids {
			if v.intact[id] == nil {
				v.intact[id] = make([]bool, len(holders))
			}
			if v.blocks[i] != nil && !v.intact[id][i] {
				unchecked[id] = append(unchecked[id], i)
			}
		}
	}
	nodes := slices.Sorted(maps.Keys(unchecked))
	failures := make([]error, len(nodes))
	fanout.Each(len(nodes), nodes, func(n int, id peer.ID) { failures[n] = v.verifyOn(ctx, id, unchecked[id]) })
	return cmp.Or(failure, cmp.Or(failures...))
}

// discount removes the copies that are not known to be intact from the outcome of a placement.
func (v *verification) discount(placed *scheduler.Placed, why error) {
	placed.Why = why.Error()
	placed.Short = nil
	if !placed.LacksStationary {
		placed.Lacks = ""
	}
	for i, root := range v.placement.Roots {
		doubtful := func(id peer.ID) bool { return !v.intact[id][i] }
		placed.Holders[i] = slices.DeleteFunc(placed.Holders[i], doubtful)
		placed.All = slices.DeleteFunc(placed.All, func(id peer.ID) bool { return !slices.Contains(placed.Holders[i], id) })
		placed.Copies = min(placed.Copies, len(placed.Holders[i]))
		if len(placed.Holders[i]) < placed.Want {
			placed.Lacks = cmp.Or(placed.Lacks, root)
			placed.Short = append(placed.Short, root)
		}
	}
}

// listBlocks returns the blocks of a copy of root. It reads no leaves, and takes one that is not on this
// node for a whole chunk.
func (v *verification) listBlocks(ctx context.Context, root protocol.CID) ([]sizedBlock, error) {
	blocks := []sizedBlock{{cid: root}}
	seen := map[protocol.CID]bool{root: true}
	for i := 0; i < len(blocks); i++ {
		c := blocks[i].cid
		blocks[i].size = storage.ChunkSize
		if size, err := v.service.store.Size(ctx, c); err == nil {
			blocks[i].size = size
		}
		if v.placement.Shallow || c.Codec() == protocol.CodecRaw {
			continue
		}
		data, err := v.service.Streamer().Get(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("listing the blocks of %s: %w", root, err)
		}
		links, err := storage.Links(c, data)
		if err != nil {
			return nil, fmt.Errorf("listing the blocks of %s: %w", root, err)
		}
		for _, link := range links {
			if !seen[link] {
				seen[link] = true
				blocks = append(blocks, sizedBlock{cid: link})
			}
		}
	}
	return blocks, nil
}

// verifyOn checks one node's copies of the roots with the given indexes. It continues after a damaged
// block, so that one round finds them all.
func (v *verification) verifyOn(ctx context.Context, id peer.ID, roots []int) (failure error) {
	var blocks []sizedBlock
	for _, i := range roots {
		blocks = append(blocks, v.blocks[i]...)
	}
	var requests [][]sizedBlock
	for len(blocks) > 0 {
		count, size := 0, int64(0)
		for count < min(len(blocks), maxVerified) && size < verifyBytes {
			size += blocks[count].size
			count++
		}
		requests = append(requests, blocks[:count])
		blocks = blocks[count:]
	}
	damaged, err := fanout.Map(ctx, parallelVerified, requests, func(ctx context.Context, some []sizedBlock) ([]protocol.CID, error) {
		damaged, err := v.service.findDamaged(ctx, id, v.placement.Job, some)
		if err == nil && v.placement.OnVerified != nil {
			v.placement.OnVerified(totalSize(some))
		}
		return damaged, err
	})
	if err != nil {
		return fmt.Errorf("verifying the copies on node %s: %w", id, err)
	}

	bad := map[protocol.CID]bool{}
	for _, c := range slices.Concat(damaged...) {
		bad[c] = true
		failure = fmt.Errorf("node %s cannot read block %s; run meshnode check there", id, c)
	}
	for _, i := range roots {
		v.intact[id][i] = !slices.ContainsFunc(v.blocks[i], func(b sizedBlock) bool { return bad[b.cid] })
	}
	return failure
}

// findDamaged returns the blocks of which a node has no intact copy. The job may be empty.
func (s *Service) findDamaged(ctx context.Context, id peer.ID, job protocol.CID, blocks []sizedBlock) (damaged []protocol.CID, err error) {
	q := &inventoryRequest{Verify: true}
	for _, b := range blocks {
		q.Items = append(q.Items, itemRef{Root: b.cid, Job: job, Kind: scheduler.ItemBlock})
	}
	a, err := rpc.Ask(ctx, s.cluster.Wire, id, inventoryCall, q, waitFor(s.cluster, id, verifyWait))
	switch {
	case err != nil:
		return nil, err
	case len(a.Held) != len(blocks):
		return nil, fmt.Errorf("it reported on %d of %d blocks", len(a.Held), len(blocks))
	case a.Draining:
		return nil, ErrDraining
	case !a.Verified:
		return nil, errors.New("it did not verify the blocks")
	}
	for i, b := range blocks {
		if !a.Held[i] {
			damaged = append(damaged, b.cid)
		}
	}
	return damaged, nil
}

// verifyBlocks answers an inventory that has Verify set. A result that is inside its receipt needs no block.
func (s *Server) verifyBlocks(ctx context.Context, items []itemRef) ([]bool, error) {
	inReceipt := s.vouched(ctx, items)
	intact := make([]bool, len(items))
	for i, item := range items {
		stored, err := s.service.store.Integrity().Verify(ctx, item.Root)
		if err != nil {
			return nil, err
		}
		intact[i] = stored || inReceipt[item.Job][item.Root]
	}
	return intact, nil
}
