package content

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// room is what the storing nodes can take of some content.
type room struct {
	wanted int   // the requested copies, or the number of nodes if that is lower
	whole  int   // the nodes that have room for all of it
	spread int   // the copies that fit if it is spread
	free   int64 // bytes, on all nodes
	usable int64 // the part of free that the content may take if it is spread
}

// measure returns the room for content of a size, of which some nodes have some bytes already.
func measure(space map[peer.ID]protocol.StoreSpace, size int64, copies int, stored map[peer.ID]int64) room {
	r := room{wanted: min(copies, len(space))}
	for id, s := range space {
		r.free += s.Free
		reserve := s.Reserve
		if _, isSource := stored[id]; isSource { // only copies leave it alone
			reserve = 0
		}
		if s.Free-reserve+stored[id] >= size {
			r.whole++
		}
		if spare := s.Spare + stored[id]; spare >= size {
			r.usable += size // a node holds each segment at most once
		} else {
			r.usable += max(0, spare-storage.SegmentSize(size))
		}
	}
	r.spread = int(r.usable / size)
	return r
}

// surelyFits reports whether the last load reports leave no doubt that content fits whole. That saves
// asking the nodes.
func (s *Service) surelyFits(size int64, copies int) bool {
	free, roomy := s.cluster.GossipedFree(), 0
	free[s.cluster.ID()] = s.store.FreeDisk()
	storing := s.cluster.Storing()
	for _, id := range storing {
		if free[id]/2 >= size {
			roomy++
		}
	}
	return free[s.cluster.ID()]/2 >= size && roomy >= min(copies, len(storing))
}

// MakeRoom evicts this node's cache, and then its trash, unless there is room for so many more bytes.
func (s *Service) MakeRoom(ctx context.Context, size int64) {
	if s.store.Space().Spare < size {
		s.replicas.Space.ReclaimSize(ctx, size, s.cluster.ID())
	}
}

// Arrange decides whether content of a size that is about to be imported is spread. It fails with
// storage.ErrFull if it fits in no way. Content stays whole, with fewer copies, if spreading would not give
// it all of them either.
func (u *Upload) Arrange(ctx context.Context, size int64) error { return u.arrange(ctx, size, 0) }

// arrange is like Arrange when this node has already stored some bytes.
func (u *Upload) arrange(ctx context.Context, size, stored int64) error {
	s, self := u.s, u.s.cluster.ID()
	if size <= storage.ChunkSize || !u.prefersSpread(size) && s.surelyFits(size, u.copies) {
		return nil
	}
	if size-stored <= s.store.Space().Capacity && !u.prefersSpread(size) {
		s.MakeRoom(ctx, size-stored)
	}
	var trash map[peer.ID]int64 // that the nodes drop as the pieces arrive
	for reclaimed := false; ; reclaimed = true {
		r := measure(withFreed(s.cluster.Space(ctx), trash), size, u.copies, map[peer.ID]int64{self: stored})
		local := s.store.FreeDisk()+stored >= size
		fitsSpread := r.wanted > 0 && r.spread >= r.wanted
		fitsWhole := local && r.whole >= r.wanted
		betterSpread := u.prefersSpread(size) || !fitsWhole
		switch {
		case fitsSpread && betterSpread:
			u.spread = true
			return nil
		case local && r.whole >= min(1, r.wanted):
			return nil
		case reclaimed:
			return cmp.Or(ctx.Err(), noRoom(size, r))
		}
		trash = s.replicas.Space.ReclaimSize(ctx, size, s.cluster.Alive()...)
	}
}

// withFreed returns the space of some nodes once they have freed so many bytes each.
func withFreed(space map[peer.ID]protocol.StoreSpace, freed map[peer.ID]int64) map[peer.ID]protocol.StoreSpace {
	space = maps.Clone(space)
	for id, s := range space {
		s.Free += freed[id]
		s.Spare += freed[id]
		space[id] = s
	}
	return space
}

func (u *Upload) prefersSpread(size int64) bool {
	return u.prefer || u.s.spreadAbove > 0 && size > u.s.spreadAbove
}

// noRoom returns the error for content that does not fit.
func noRoom(size int64, r room) error {
	copies := "1 copy"
	if r.wanted > 1 {
		copies = fmt.Sprintf("%d copies on different nodes", r.wanted)
	}
	text := fmt.Sprintf("not enough space: storing %s with %s takes %s, and the storing nodes have %s free in all",
		quantity.FormatBytes(size), copies, quantity.FormatBytes(size*int64(max(1, r.wanted))), quantity.FormatBytes(r.free))
	if r.free >= size*int64(r.wanted) {
		text += fmt.Sprintf(", of which it could use %s", quantity.FormatBytes(r.usable))
	}
	if r.spread > 0 {
		text += fmt.Sprintf("; it would fit with --copies %d", r.spread)
	}
	return cause.Mark(errors.New(text), storage.ErrFull)
}

// Adopt is like Arrange for content that is in the mesh already. It refuses nothing, because any of the
// content may be where it belongs. Content that is pinned as spread stays so.
func (u *Upload) Adopt(ctx context.Context, root protocol.CID) {
	s := u.s
	size := s.Weigh(ctx, root)
	if root.Codec() != protocol.CodecDagPB || size > 0 && size <= storage.ChunkSize {
		return
	}
	all, _ := s.Pins(ctx, root) // without them, the sizes decide
	for _, p := range all {
		if p.Spread {
			u.pinnedCopies = max(u.pinnedCopies, p.Copies)
		}
	}
	u.spread = u.pinnedCopies > 0
	if u.spread {
		return
	}
	if size == 0 || !u.prefersSpread(size) && s.surelyFits(size, u.copies) {
		return
	}
	stored := map[peer.ID]int64{}
	for _, id := range s.replicas.HoldersOf(ctx, root) {
		stored[id] = size
	}
	r := measure(s.cluster.Space(ctx), size, u.copies, stored)
	fitsOnlySpread := r.whole < r.wanted && r.spread >= r.wanted
	u.spread = u.prefersSpread(size) || r.whole == 0 || fitsOnlySpread
}

// minSpreadResult is the size of the smallest result that is spread to save gathering it. Whole content is more
// likely to survive the loss of as many nodes as it has copies.
const minSpreadResult = 64 << 20

// AdoptResult is like Adopt for a job's result of several parts. A large one is spread over the nodes that have
// those parts.
func (u *Upload) AdoptResult(ctx context.Context, root protocol.CID) {
	s := u.s
	if len(s.cluster.Storing()) > u.copies && s.Weigh(ctx, root) >= minSpreadResult {
		u.prefer = true
	}
	u.Adopt(ctx, root)
	u.inParts = u.pinnedCopies == 0
}

// Weigh returns the size that a root block claims for all below it, or 0 if it has no links or is out of
// reach.
func (s *Service) Weigh(ctx context.Context, root protocol.CID) (size int64) {
	if root.Codec() != protocol.CodecDagPB {
		return 0
	}
	block, _ := s.replicas.Streamer().Get(ctx, root)
	for _, below := range storage.Sizes(root, block) {
		size = min(size+min(below, protocol.MaxBytes), protocol.MaxBytes)
	}
	return size
}

// LocalSize returns the total size of the regular files at or below a local path. It leaves out what it
// cannot read, which an import reports.
func LocalSize(ctx context.Context, path string) (size int64) {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	_ = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if info, err := d.Info(); err == nil {
				size += info.Size()
			}
		}
		return ctx.Err()
	})
	return size
}
