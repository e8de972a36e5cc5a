package replica

import (
	"cmp"
	"context"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/protocol"
)

// parallelLayouts bounds the files whose segments are listed at once.
const parallelLayouts = 8

// FindRanges returns, for each file, its ranges in order and their holders in this region. Neighboring ranges have
// different holders. The result is a hint: a node that responds late holds nothing.
func (s *Service) FindRanges(ctx context.Context, files []api.StoredFile) ([][]api.FileRange, error) {
	pieces, errs := make([]filePieces, len(files)), make([]error, len(files))
	fanout.Each(parallelLayouts, files, func(i int, f api.StoredFile) { errs[i] = pieces[i].list(ctx, s, f) })
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	var roots []protocol.CID
	for _, p := range pieces {
		roots = append(roots, p.roots...)
	}
	slices.Sort(roots)
	found := s.Find(ctx, Query{Roots: slices.Compact(roots), Wait: hintWait})
	ranges := make([][]api.FileRange, len(files))
	for i, p := range pieces {
		ranges[i] = p.ranges(found)
	}
	return ranges, cmp.Or(ctx.Err(), s.group.Err())
}

// filePieces lists the DAGs in a file that are placed separately. Unlike a layout, it repeats equal ones.
type filePieces struct {
	roots   []protocol.CID
	offsets []int64
	end     int64
}

func (p *filePieces) list(ctx context.Context, s *Service, f api.StoredFile) error {
	if err := CheckCID(f.CID); err != nil {
		return err
	}
	if !f.Spread {
		p.add(f.CID, 0)
		return nil
	}
	_, err := s.LayOut(ctx, p, f.CID)
	return err
}

func (p *filePieces) add(root protocol.CID, size int64) {
	p.roots = append(p.roots, root)
	p.offsets = append(p.offsets, p.end)
	p.end += size
}

// Put implements storage.Putter. It takes the document of the next segment.
func (p *filePieces) Put(_ context.Context, c protocol.CID, data []byte) error {
	var segment protocol.Segment
	if err := protocol.Decode(data, &segment); err != nil {
		return err
	}
	p.add(c, segment.Size)
	return nil
}

func (p *filePieces) ranges(found Holders) []api.FileRange {
	ranges := make([]api.FileRange, len(p.roots))
	for i, root := range p.roots {
		ranges[i] = api.FileRange{Offset: p.offsets[i], Holders: slices.Sorted(slices.Values(found[root]))}
	}
	return slices.CompactFunc(ranges, func(a, b api.FileRange) bool { return slices.Equal(a.Holders, b.Holders) })
}
