package unixfs

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// BufferGetter is a Getter that can read some raw blocks into the caller's memory. A File uses it
// for ReadLeaves.
type BufferGetter interface {
	// GetInto fills buf with a raw block of exactly that size, and verifies it there. It returns false if
	// the caller should use Get, which knows the reason and starts the repair of a damaged block. The
	// content of buf is then undefined. Other processes may read buf, but must be unable to write to it.
	GetInto(ctx context.Context, c protocol.CID, buf []byte) bool
}

// Leaf is a block that has content of a file, and the range of the file that this content covers.
type Leaf struct {
	CID        protocol.CID
	Start, End int64
	loaded     bool // finding the block has read it
}

// LeafAt returns the block that contains an offset. It does not read that block if it is raw.
func (f *File) LeafAt(offset int64) (Leaf, error) {
	if offset < 0 || offset >= f.Size() {
		return Leaf{}, dag.Malformed("%s has no leaf at offset %d", f.root.name, offset)
	}
	path := f.pathTo(offset)
	for {
		here := path[len(path)-1]
		if end := here.start + int64(len(here.node.Data)); offset < end {
			return Leaf{CID: here.name, Start: here.start, End: end, loaded: true}, nil
		}
		if len(path) > maxFileDepth {
			return Leaf{}, dag.Malformed("a file deeper than %d levels", maxFileDepth)
		}
		i, start := here.child(offset)
		c, size := here.node.Links[i].CID, here.node.Sizes[i]
		if c.Codec() == protocol.CodecRaw {
			return Leaf{CID: c, Start: start, End: start + size}, nil
		}
		n, err := f.fetch(c, size)
		if err != nil {
			return Leaf{}, err
		}
		path = append(path, span{node: n, start: start, name: c})
		f.remember(path) // even that of a leaf, whose content the caller may read next
	}
}

// ReadLeaves reads the leaves of a range into buf. See storage.File.ReadLeaves for details.
func (f *File) ReadLeaves(buf []byte, offset, end int64) (start int64, n int, err error) {
	start = offset
	for at := offset; at < min(end, f.Size()) && n < len(buf); at = start + int64(n) {
		l, err := f.nextLeaf(at)
		if err != nil {
			return 0, 0, err
		}
		room := int64(len(buf) - n)
		if l.End-l.Start <= room {
			at = l.Start
		} else if n > 0 {
			break
		}
		if n == 0 {
			start = at
		}
		part := buf[n:][:min(l.End-at, room)]
		if err := f.readLeaf(l, part, at); err != nil {
			return 0, 0, err
		}
		n += len(part)
	}
	return start, n, nil
}

// nextLeaf is like LeafAt, but uses what Read has loaded or prefetched. A raw leaf does not count as loaded,
// because reading a local one directly ends the read-ahead, which only remote leaves need.
func (f *File) nextLeaf(offset int64) (Leaf, error) {
	if len(f.ahead) > 0 && f.ahead[0].start == offset {
		f.offset = offset
		l, err := f.takeAhead()
		if err != nil {
			return Leaf{}, err
		}
		f.seq = l
	}
	if l := f.seq; l.holds(offset) && l.name.Codec() == protocol.CodecDagPB {
		return Leaf{CID: l.name, Start: l.start, End: l.start + int64(len(l.data)), loaded: true}, nil
	}
	return f.LeafAt(offset)
}

// readLeaf fills part with the content at an offset. The range must be inside l.
func (f *File) readLeaf(l Leaf, part []byte, offset int64) error {
	g, able := f.get.(BufferGetter)
	needsWholeBlock := !l.loaded && int64(len(part)) == l.End-l.Start
	if able && needsWholeBlock && g.GetInto(f.ctx, l.CID, part) {
		return nil
	}
	f.offset = offset
	if _, err := io.ReadFull(f, part); err != nil {
		return err
	}
	f.fetchAhead(l.End) // Read alone would not do so for a leaf that follows a local one
	return nil
}
