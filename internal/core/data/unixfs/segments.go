package unixfs

import (
	"cmp"
	"context"
	"fmt"
	"math/bits"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// A segment's size depends only on where it begins. A stream can thus be cut before its length is known,
// and appending to a file changes only its last segment. The first 64 MiB are cut into single chunks, and
// after that every 32 segments double in size, up to maxSegment.
const (
	segmentsPerDoubling = 32
	maxSegment          = 64 << 20
	// maxSegmentLeaves bounds the document of a segment of tiny files.
	maxSegmentLeaves = 4096
	// maxLayoutLinks bounds the links that a layout follows, as MaxEntries does. It allows 16 TiB.
	maxLayoutLinks = 1 << 24
)

// SegmentSize returns the size of the segment that begins at an offset.
func SegmentSize(offset int64) int64 {
	share := uint64(max(offset/segmentsPerDoubling, ChunkSize))
	return min(int64(1)<<(bits.Len64(share)-1), maxSegment)
}

// Segmenter cuts a sequence of leaves into segments. The zero value is at the start of the sequence.
type Segmenter struct {
	open  protocol.Segment
	start int64 // the offset of the open segment
}

// Add appends a leaf, and reports whether that completes a segment, which Cut must then take.
func (s *Segmenter) Add(leaf protocol.CID, size int64) (complete bool) {
	s.open.Leaves = append(s.open.Leaves, leaf)
	s.open.Size += size
	return s.open.Size >= SegmentSize(s.start) || len(s.open.Leaves) == maxSegmentLeaves
}

// Cut stores the document of the open segment and begins the next one. It returns the zero CID if the
// segment has no leaves.
func (s *Segmenter) Cut(ctx context.Context, p dag.Adder) (protocol.CID, error) {
	if len(s.open.Leaves) == 0 {
		return "", nil
	}
	c, _, err := dag.PutDoc(ctx, p, s.open)
	s.open, s.start = protocol.Segment{}, s.start+s.open.Size
	return c, err
}

// Layout lists the pieces of a DAG. See storage.Layout for details.
type Layout struct {
	Segments []protocol.CID
	Inner    []protocol.CID
	// Starts holds, for each file, the segments that begin in it.
	Starts map[protocol.CID][]Start
}

// Start is the offset at which a segment begins in its file, and its middle leaf. A node that has only one end of
// the segment, as a part of a job's result, lacks that leaf.
type Start struct {
	Offset int64
	Leaf   protocol.CID
}

// LayOut returns the layout of a file or directory, and stores the documents of its segments in p.
func LayOut(ctx context.Context, g dag.Getter, p dag.Adder, root protocol.CID) (Layout, error) {
	w := &layoutWalk{get: g, put: p, listed: map[protocol.CID]bool{}, budget: maxLayoutLinks}
	w.Starts = map[protocol.CID][]Start{}
	err := w.walk(ctx, dag.Link{CID: root}, root, 0, 0)
	if err == nil {
		err = w.cut(ctx)
	}
	if err != nil {
		return Layout{}, fmt.Errorf("listing the segments of %s: %w", dag.Describe(root), err)
	}
	return w.Layout, nil
}

// layoutWalk visits the leaves of a DAG in the order in which ImportInOrder writes them.
type layoutWalk struct {
	Layout
	get       dag.Getter
	put       dag.Adder
	segmenter Segmenter
	listed    map[protocol.CID]bool
	budget    int
	openIn    protocol.CID // the file in which the open segment begins
	openAt    int64
}

// Get implements dag.Getter. It lists the block as an inner one, which covers the shards of a directory.
func (w *layoutWalk) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	w.list(&w.Inner, c)
	return w.get.Get(ctx, c)
}

func (w *layoutWalk) list(pieces *[]protocol.CID, c protocol.CID) {
	if c.Defined() && !w.listed[c] {
		*pieces, w.listed[c] = append(*pieces, c), true
	}
}

// walk visits a link, whose content begins at an offset of a file.
func (w *layoutWalk) walk(ctx context.Context, link dag.Link, file protocol.CID, offset int64, depth int) error {
	if w.budget--; w.budget < 0 || depth > dag.MaxNesting+maxFileDepth {
		return dag.Malformed("too many blocks to list")
	}
	if link.CID.Codec() == protocol.CodecRaw {
		if len(w.segmenter.open.Leaves) == 0 {
			w.openIn, w.openAt = file, offset
		}
		if w.segmenter.Add(link.CID, int64(min(link.Total, protocol.MaxBlock))) {
			return w.cut(ctx)
		}
		return nil
	}
	n, err := GetNode(ctx, w, link.CID)
	if err != nil {
		return err
	}
	links := n.Links
	if n.isDir() {
		links, err = n.entries(ctx, w, &w.budget)
	}
	for i := 0; i < len(links) && err == nil; i++ {
		if n.isFile() {
			err = w.walk(ctx, links[i], file, offset+n.ends[i]-n.Sizes[i], depth+1)
		} else {
			err = w.walk(ctx, links[i], links[i].CID, 0, depth+1)
		}
	}
	return err
}

func (w *layoutWalk) cut(ctx context.Context) error {
	if leaves := w.segmenter.open.Leaves; len(leaves) > 0 {
		w.Starts[w.openIn] = append(w.Starts[w.openIn], Start{w.openAt, leaves[len(leaves)/2]})
	}
	c, err := w.segmenter.Cut(ctx, w.put)
	w.list(&w.Segments, c)
	return cmp.Or(err, ctx.Err())
}
