package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// fetchers is how many inputs a task fetches concurrently. It is enough to hide round trips,
	// and low enough for the holders to serve many tasks.
	fetchers = 4
	// maxSpool limits the bytes that a task merges, so that sums of lengths cannot overflow. It
	// exceeds any node's disk.
	maxSpool = 1 << 44
)

// piece is the part of an input shuffle file that a task merges.
type piece struct {
	in   protocol.Input
	file protocol.CID
	part protocol.Partition
}

func pieceOf(in protocol.Input, doc protocol.Shuffle, p int) piece {
	return piece{in: in, file: doc.File, part: doc.Parts[p]}
}

// documents reads the shuffle documents of the inputs.
func (src *inputs) documents(ctx context.Context, list []protocol.Input) ([]protocol.Shuffle, error) {
	defer src.noteWait(time.Now())
	return fanout.Map(ctx, fetchers, list, src.document)
}

// document reads and validates the shuffle document of an input.
func (src *inputs) document(ctx context.Context, in protocol.Input) (protocol.Shuffle, error) {
	var doc protocol.Shuffle
	if err := storage.GetDoc(ctx, src.get, in.CID, &doc); err != nil {
		return protocol.Shuffle{}, Lost(in.CID, err)
	}
	want := src.w.Manifest.Stages[src.stage.From[0]].Partitions
	if len(doc.Parts) != want || !isContiguous(doc) {
		return protocol.Shuffle{}, Lost(in.CID, fmt.Errorf("it is not a shuffle document of %d partitions", want))
	}
	return doc, nil
}

// isContiguous reports whether the partitions follow each other without gaps and within maxSpool, and
// the document has a file exactly if one of them has content.
func isContiguous(doc protocol.Shuffle) bool {
	var end int64
	for _, p := range doc.Parts {
		if p.Offset != end || p.Length < 0 || p.Length >= maxSpool-end {
			return false
		}
		end += p.Length
	}
	return (end > 0) == doc.File.Defined()
}

// spool holds fetched pieces until they are merged. Merging directly from the network would block a
// sender for as long as other sources have smaller keys. Pieces in this node's scratch files are
// read from there instead.
type spool struct {
	pieces []io.Reader // nil for an empty piece
	data   interface {
		io.ReaderAt
		io.WriterAt
		io.Closer
	}

	compressed bool
	decoders   []io.Closer
}

// spool fetches the pieces into memory if they fit, and otherwise into a scratch file.
func (src *inputs) spool(ctx context.Context, pieces []piece) (*spool, error) {
	defer src.noteWait(time.Now())
	s := &spool{pieces: make([]io.Reader, len(pieces)), compressed: src.w.Manifest.Stages[src.stage.From[0]].Packed}
	var remote []int                                 // the pieces to fetch
	at, size := make([]int64, len(pieces)), int64(0) // their offsets in s.data
	src.spooled = 0
	for i, p := range pieces {
		if src.spooled += p.part.Length; src.spooled > maxSpool {
			return nil, fmt.Errorf("%d inputs are too large to merge: more than %d bytes", len(pieces), int64(maxSpool))
		}
		if p.part.Length == 0 {
			continue
		}
		if r, local := src.w.Scratch.Section(ctx, p.file, p.part.Offset, p.part.Length); local {
			s.pieces[i] = stream.MapError(r.Read, func(err error) error { return Lost(p.in.CID, err) })
		} else {
			remote = append(remote, i)
			at[i] = size
			size += p.part.Length
		}
	}
	if size <= src.sortMemory() {
		s.data = shuffle.NewMemoryFile(size)
	} else {
		f, err := shuffle.Scratch(src.r.scratch)
		if err != nil {
			return nil, err
		}
		s.data = f
	}
	_, err := fanout.Map(ctx, fetchers, remote, func(ctx context.Context, i int) (struct{}, error) {
		s.pieces[i] = io.NewSectionReader(s.data, at[i], pieces[i].part.Length)
		return struct{}{}, src.fetch(ctx, pieces[i], io.NewOffsetWriter(s.data, at[i]))
	})
	if err != nil {
		_ = s.Close() // the file is unlinked, so an error leaks nothing
		return nil, err
	}
	return s, nil
}

// fetch writes one piece to w.
func (src *inputs) fetch(ctx context.Context, p piece, w io.WriterAt) error {
	to := &boundedWriter{w: w, size: p.part.Length}
	err := src.r.cfg.Inputs.Range(ctx, p.file, p.part.Offset, p.part.Length, protocol.Sum{Digest: p.part.Sum, Kind: src.w.Manifest.Sums()}, p.in, to)
	if to.err != nil {
		return fmt.Errorf("buffering a fetched input: %w", to.err)
	}
	if err != nil {
		return Lost(p.in.CID, err)
	}
	return nil
}

// readers returns readers for the non-empty pieces from i up to, but not including, j. Each
// piece can be read once.
func (s *spool) readers(i, j int) []io.Reader {
	var out []io.Reader
	for _, r := range s.pieces[i:j] {
		if r == nil {
			continue
		}
		if s.compressed {
			u, err := decompress(r)
			if err != nil {
				u = io.NopCloser(stream.Fail(err))
			}
			s.decoders = append(s.decoders, u)
			r = u
		}
		out = append(out, r)
	}
	return out
}

// Close releases the spool's resources.
func (s *spool) Close() error {
	for _, u := range s.decoders {
		_ = u.Close() // always returns nil
	}
	return s.data.Close()
}

// boundedWriter rejects writes beyond size, where the next piece starts, and records the write
// error.
type boundedWriter struct {
	w    io.WriterAt
	size int64
	err  error
}

var errSurplus = errors.New("received more bytes than requested")

func (e *boundedWriter) WriteAt(p []byte, offset int64) (int, error) {
	if offset < 0 || int64(len(p)) > e.size-offset {
		return 0, errSurplus
	}
	n, err := e.w.WriteAt(p, offset)
	e.err = err
	return n, err
}
