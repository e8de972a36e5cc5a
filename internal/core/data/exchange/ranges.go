package exchange

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

var errSum = errors.New("checksum mismatch")

// FetchRange writes length bytes of a file, starting at offset, to the beginning of w. It reads
// from the store if possible, and otherwise from the first source that has the range, without
// storing it. The bytes must match sum. It returns ErrUnavailable if no source delivers. After an
// error, the content of w is undefined.
func (x *Exchange) FetchRange(ctx context.Context, file protocol.CID, offset, length int64, sum protocol.Sum, sources []peer.ID, w io.WriterAt) error {
	r := rangeFetch{x: x, req: request{Kind: reqRange, CIDs: []protocol.CID{file}, Offset: offset, Length: length}, sum: sum, w: w}
	if err := r.run(ctx, sources); err != nil {
		return fmt.Errorf("fetching bytes %d+%d of %s: %w", offset, length, file, err)
	}
	return nil
}

// rangeFetch is the state of one call to FetchRange.
type rangeFetch struct {
	x   *Exchange
	req request
	sum protocol.Sum
	w   io.WriterAt
}

func (r *rangeFetch) run(ctx context.Context, sources []peer.ID) error {
	if r.req.Length == 0 {
		// An empty range needs no file, and an empty shuffle has none.
		return r.writeVerified(func(io.Writer) error { return nil })
	}
	if err := r.req.check(); err != nil {
		return err
	}
	err := r.local(ctx)
	if !errors.Is(err, storage.ErrNotFound) {
		return err
	}
	return r.x.retryBusy(ctx, func(failed *failures) (done bool, err error) {
		failed.about = r.req.CIDs[0]
		for _, source := range r.x.others(sources) {
			err := r.remote(ctx, source)
			if err == nil {
				return true, nil
			}
			if err := failed.add(ctx, source, err); err != nil {
				return false, err
			}
		}
		return false, nil
	})
}

// local reads the range from the store. It reuses the hashes in the blocks' CIDs where it can.
func (r *rangeFetch) local(ctx context.Context) error {
	f, err := openRange(ctx, r.x.store, r.req)
	if err != nil {
		return err
	}
	hash := protocol.NewHasher(r.req.Length, r.sum.Kind)
	for at := int64(0); at < r.req.Length; {
		data, block, err := f.ReadBlock(r.req.Length - at)
		if err != nil {
			return err
		}
		if _, err := r.w.WriteAt(data, at); err != nil {
			return &localError{storage.DiskError(err)}
		}
		hash.WriteBlock(data, block)
		at += int64(len(data))
	}
	if hash.Sum() != r.sum {
		return errSum // these are the file's true bytes, so no source can do better
	}
	return nil
}

// remote fetches the range from a source. After a checksum mismatch it retries once, asking the
// source to verify its blocks.
func (r *rangeFetch) remote(ctx context.Context, source peer.ID) error {
	from := func(req request) error {
		return r.writeVerified(func(w io.Writer) error {
			return r.x.request(ctx, source, req, func(s *bufio.Reader) error { return receiveRange(s, req, w) })
		})
	}
	err := from(r.req)
	if errors.Is(err, errSum) {
		checked := r.req
		checked.Checked = true
		return from(checked)
	}
	return err
}

// writeVerified lets write produce the range, and verifies its checksum.
func (r *rangeFetch) writeVerified(write func(w io.Writer) error) error {
	hash := protocol.NewHasher(r.req.Length, r.sum.Kind)
	out := stream.MapError(io.NewOffsetWriter(r.w, 0).Write, func(err error) error { return &localError{storage.DiskError(err)} })
	if err := write(io.MultiWriter(out, hash)); err != nil {
		return err
	}
	if hash.Sum() != r.sum {
		return errSum
	}
	return nil
}

// rangeBuffers gather the bytes of a range, which are cheaper to write and to hash in large pieces.
var rangeBuffers = sync.Pool{New: func() any { return new([maxChunk]byte) }}

func receiveRange(r *bufio.Reader, req request, w io.Writer) error {
	h, err := readHeader(r)
	if err != nil {
		return err
	}
	switch {
	case h.Kind == respMissing:
		return errMissing
	case h.Kind == respBusy:
		return errBusy
	case h.Kind == respFailed:
		return fmt.Errorf("the peer reported: %q", protocol.Cut(h.Text, maxFailureBytes))
	case h.Kind != respRange || h.Size != req.Length:
		return fmt.Errorf("the peer sent a header of kind %d for %d bytes", h.Kind, h.Size)
	}

	buf := rangeBuffers.Get().(*[maxChunk]byte)
	defer rangeBuffers.Put(buf)
	for left := req.Length; left > 0; left -= maxChunk {
		piece := buf[:min(left, maxChunk)]
		if _, err := io.ReadFull(r, piece); err != nil {
			return closedEarly(err)
		}
		if _, err := w.Write(piece); err != nil {
			return err
		}
	}
	return nil
}

// openRange opens the file of a request at the start of its range.
func openRange(ctx context.Context, g storage.Getter, req request) (*storage.File, error) {
	f, err := storage.NewFile(ctx, g, req.CIDs[0])
	if err != nil {
		return nil, err
	}
	if req.Offset > f.Size() || req.Length > f.Size()-req.Offset {
		return nil, fmt.Errorf("the range %d+%d of a file of %d bytes", req.Offset, req.Length, f.Size())
	}
	f.ReadAheadUntil(req.Offset + req.Length)
	_, err = f.Seek(req.Offset, io.SeekStart)
	return f, err
}
