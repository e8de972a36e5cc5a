package storage

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// ChunkSize is the size of a file's leaf blocks.
const ChunkSize = unixfs.ChunkSize

// Write stores the content of r as a file and returns its root and size.
func Write(ctx context.Context, p Putter, r io.Reader) (root protocol.CID, size int64, err error) {
	return unixfs.Write(ctx, dag.AdderFor(p), r)
}

// File reads a file's content, fetching blocks on demand. It checks sizes as blocks arrive, so an
// inconsistent file produces an error and never wrong bytes.
type File struct{ impl *unixfs.File }

// NewFile opens the file under root. All reads use ctx.
func NewFile(ctx context.Context, g Getter, root protocol.CID) (*File, error) {
	f, err := unixfs.NewFile(ctx, g, root)
	if err != nil {
		return nil, err
	}
	return &File{f}, nil
}

// Size returns the size of the file in bytes.
func (f *File) Size() int64 { return f.impl.Size() }

// ReadAheadUntil stops read-ahead at offset end, for a sequential reader that will not read past
// it.
func (f *File) ReadAheadUntil(end int64) { f.impl.ReadAheadUntil(end) }

// Read implements io.Reader.
func (f *File) Read(p []byte) (int, error) { return f.impl.Read(p) }

// WriteTo implements io.WriterTo.
func (f *File) WriteTo(w io.Writer) (int64, error) { return f.impl.WriteTo(w) }

// ReadBlock reads up to n bytes from a single block. The caller must not modify data. If data is
// all of the block's file content, name is the block's CID. Otherwise name is the zero CID.
func (f *File) ReadBlock(n int64) (data []byte, name protocol.CID, err error) {
	return f.impl.ReadBlock(n)
}

// ReadLeaves reads the beginning of the range from offset to end, as whole leaves: the one that contains
// offset, and the following ones while they fit into buf. It splits only a leaf that is larger than buf. It
// returns the offset of buf[0] and the number of bytes, which is 0 at the end of the file and after an error.
// It changes the offset of Read.
func (f *File) ReadLeaves(buf []byte, offset, end int64) (start int64, n int, err error) {
	return f.impl.ReadLeaves(buf, offset, end)
}

// Seek implements io.Seeker.
func (f *File) Seek(offset int64, whence int) (int64, error) { return f.impl.Seek(offset, whence) }

// ReadAt implements io.ReaderAt. It does not read ahead.
func (f *File) ReadAt(p []byte, offset int64) (int, error) { return f.impl.ReadAt(p, offset) }

// Part is one of the files that Concat joins.
type Part struct {
	CID  protocol.CID
	Size int64 // bytes of content
}

// Concat joins at most protocol.ConcatWidth files by linking to them in order, without reading
// their content. It returns the root and size of the result. A single part is returned unchanged,
// and no parts produce the empty file.
func Concat(ctx context.Context, p Putter, parts []Part) (protocol.CID, int64, error) {
	return unixfs.Concat(ctx, dag.AdderFor(p), convert(parts, func(part Part) unixfs.Part { return unixfs.Part(part) }))
}

// Parts returns the count files that a tree of Concat calls joined, ConcatWidth per node, level by
// level. It returns an error if root is not such a tree.
func Parts(ctx context.Context, g Getter, root protocol.CID, count int) ([]Part, error) {
	parts, err := unixfs.Parts(ctx, g, root, count)
	return convert(parts, func(part unixfs.Part) Part { return Part(part) }), err
}

// Partitions writes the file of a protocol.Shuffle, one partition after another. It is not safe for
// concurrent use, and it must be closed.
type Partitions struct{ impl *unixfs.Partitions }

// NewPartitions returns a writer that stores partitions in p. With a chunked kind of checksum, each
// large partition gets blocks of its own.
func NewPartitions(ctx context.Context, p Putter, sums protocol.SumKind) *Partitions {
	return &Partitions{unixfs.NewPartitions(ctx, dag.AdderFor(p), sums)}
}

// Write appends to the current partition. It returns an error if this or an earlier block could not
// be stored.
func (w *Partitions) Write(p []byte) (int, error) { return w.impl.Write(p) }

// End finishes the current partition and starts the next.
func (w *Partitions) End() { w.impl.End() }

// Finish waits until all blocks are stored and returns the shuffle's description.
func (w *Partitions) Finish() (protocol.Shuffle, error) { return w.impl.Finish() }

// Close cancels pending writes and waits for them to end.
func (w *Partitions) Close() { w.impl.Close() }

// convert applies f to each element of in. A nil slice stays nil.
func convert[From, To any](in []From, f func(From) To) []To {
	if in == nil {
		return nil
	}
	out := make([]To, len(in))
	for i, v := range in {
		out[i] = f(v)
	}
	return out
}
