package split

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sort"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// A task can run where its split is only if one node has all of that. Splits therefore end where the
// holders change: between files that are placed separately, and between segments.
const (
	// minAlone is the size of the smallest file whose transfer costs more than a task of its own.
	minAlone = 256 << 10
	// lineMargin is how far before a segment a split of lines begins. Its predecessor's last line then
	// usually ends in its own segment. The few bytes are fetched alone; see unixfs.TailGetter.
	lineMargin = 16 << 10
	// minSelfContained is the length from which any range shares few of its leaves with its neighbors.
	minSelfContained = 4 * unixfs.ChunkSize
)

// Locator mirrors storage.Locator.
type Locator = interface {
	Places(ctx context.Context, blocks []protocol.CID) map[protocol.CID]string
}

// sizedLocator mirrors storage.SizedLocator.
type sizedLocator interface {
	PlacesBySize(ctx context.Context, sizes map[protocol.CID]int64) map[protocol.CID]string
}

// placesOf returns the places of some blocks, given the bytes that are stored with each.
func placesOf(ctx context.Context, locator Locator, sizes map[protocol.CID]int64) map[protocol.CID]string {
	if sized, ok := locator.(sizedLocator); ok {
		return sized.PlacesBySize(ctx, sizes)
	}
	return locator.Places(ctx, slices.Sorted(maps.Keys(sizes)))
}

// followPlacement marks the places in files at which their holders change. With a locator, it also
// finds the holders, so that the planner can gather what one node holds.
func (pl *planner) followPlacement(ctx context.Context, files []inputFile, locator Locator) error {
	gathers := locator != nil && !pl.apart
	sizes := map[protocol.CID]int64{}
	var segment protocol.CID // a leaf of the current one, which may continue in the next file
	layouts := map[protocol.CID]unixfs.Layout{}
	for i := range files {
		f := &files[i]
		if root := f.source.Root; f.source.Spread {
			if _, known := layouts[root]; !known {
				layout, err := unixfs.LayOut(ctx, pl.get, hasher{}, root)
				if err != nil {
					return err
				}
				layouts[root] = layout
			}
			byOffset := func(a, b unixfs.Start) int { return cmp.Compare(a.Offset, b.Offset) }
			f.starts = slices.SortedStableFunc(slices.Values(layouts[root].Starts[f.File]), byOffset)
			f.starts = slices.CompactFunc(f.starts, func(a, b unixfs.Start) bool { return a.Offset == b.Offset }) // a file may repeat
		}
		hasOwnHolders := (f.source.Scattered || f.source.Spread) && f.File == f.source.Root
		f.alone = hasOwnHolders && (gathers || f.Length >= minAlone)
		if f.alone && len(f.starts) == 0 {
			f.starts = []unixfs.Start{{Leaf: f.File}}
		}
		if !f.alone && !f.source.Spread {
			continue
		}
		from := int64(0)
		for _, s := range f.starts {
			sizes[segment] += s.Offset - from
			segment, from = s.Leaf, s.Offset
		}
		sizes[segment] += f.Length - from
	}
	delete(sizes, "")
	if gathers && len(sizes) > 0 {
		pl.places = placesOf(ctx, locator, sizes)
		pl.parked = map[string]openSplit{}
	}
	return nil
}

// moveTo prepares for ranges that are stored with the given block. A planner that gathers continues the
// open split of that block's holders. Any other begins a new split.
func (pl *planner) moveTo(ctx context.Context, block protocol.CID) error {
	if pl.parked == nil {
		return pl.flush(ctx)
	}
	pl.parked[pl.place] = pl.openSplit
	pl.place = pl.places[block]
	pl.openSplit = pl.parked[pl.place]
	delete(pl.parked, pl.place)
	return nil
}

// moveToOffset makes a planner that gathers continue the split of the segment at an offset of a file.
func (pl *planner) moveToOffset(ctx context.Context, f *inputFile, offset int64) error {
	next := sort.Search(len(f.starts), func(i int) bool { return f.starts[i].Offset > offset })
	if pl.parked == nil || next == 0 {
		return nil
	}
	return pl.moveTo(ctx, f.starts[next-1].Leaf)
}

// flushParked ends the open splits of all places.
func (pl *planner) flushParked(ctx context.Context) error {
	for _, place := range slices.Sorted(maps.Keys(pl.parked)) {
		if err := pl.flush(ctx); err != nil {
			return err
		}
		pl.openSplit = pl.parked[place]
	}
	return nil
}

// hasher is an Adder that stores nothing.
type hasher struct{}

func (hasher) Add(_ context.Context, codec uint64, data []byte) (protocol.CID, error) {
	return protocol.NewCID(codec, data), nil
}

// segmented reports whether a segment begins inside the file.
func (f *inputFile) segmented() bool {
	return len(f.starts) > 0 && f.starts[len(f.starts)-1].Offset > 0
}

// cutAtSegments cuts a file where its segments begin, and divides those that exceed the size of a split.
func (pl *planner) cutAtSegments(ctx context.Context, f inputFile) error {
	from, unit := int64(0), max(1, pl.record)
	for _, next := range append(slices.Clip(f.starts), unixfs.Start{Offset: f.Length}) {
		end, last := next.Offset, next.Offset == f.Length
		if !last && pl.record == 0 {
			end -= lineMargin
		}
		for end -= end % unit; from < end; {
			r := f.Range
			parts := max(1, (end-from-pl.size/tailShare+pl.size-1)/pl.size)
			r.Offset = from
			r.Length = max(1, (end-from)/parts/unit) * unit
			from += r.Length
			if err := pl.add(ctx, r); err != nil {
				return err
			}
		}
		if !last { // otherwise the next file may be in the same segment
			if err := pl.moveTo(ctx, next.Leaf); err != nil {
				return err
			}
		}
	}
	return nil
}

// SelfContained reports whether a range's neighbors need few of its leaves.
func SelfContained(r protocol.Range) bool {
	end := r.Offset + r.Length
	atBoundary := end == r.Size || (end+lineMargin)%unixfs.ChunkSize == 0
	return r.Length >= minSelfContained || r.Length >= minAlone && atBoundary
}

// Samples returns up to n leaves that are evenly spaced over the bytes of a split.
func (s *Splits) Samples(ctx context.Context, g dag.Getter, split Split, n int) (leaves []protocol.CID, err error) {
	var total, passed int64
	for _, r := range split.Ranges {
		total += r.Length
	}
	stride := max(1, total/int64(n))
	next := stride / 2
	for _, r := range split.Ranges {
		for ; next < passed+r.Length && len(leaves) < n; next += stride {
			// A range may begin in its neighbor's last leaf.
			leaf, inside := r.File, min(max(next-passed, lineMargin), r.Length-1)
			if leaf.Codec() != protocol.CodecRaw {
				f, err := s.open(ctx, g, r.File)
				if err != nil {
					return nil, err
				}
				found, err := f.LeafAt(r.Offset + inside)
				if err != nil {
					return nil, err
				}
				leaf = found.CID
			}
			leaves = append(leaves, leaf)
		}
		passed += r.Length
	}
	return leaves, nil
}
