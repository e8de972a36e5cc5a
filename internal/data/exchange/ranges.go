package exchange

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

var errSum = errors.New("the bytes do not have the hash that they should have")

// FetchRange writes length bytes of a file, from offset on, to the beginning of w:
// from the store if they are there, else from the first source that has them. They
// must hash to sum; if it fails, what w holds is worth nothing. What is fetched
// is not kept. It fails with ErrUnavailable.
func (x *Exchange) FetchRange(ctx context.Context, file protocol.CID, offset, length int64, sum protocol.Sum, sources []peer.ID, w io.WriterAt) error {
	r := rangeFetch{x: x, req: request{Kind: askRange, CIDs: []protocol.CID{file}, Offset: offset, Length: length}, sum: sum, w: w}
	if err := r.run(ctx, sources); err != nil {
		return fmt.Errorf("fetching bytes %d+%d of %s: %w", offset, length, file, err)
	}
	return nil
}

// rangeFetch is one range on its way.
type rangeFetch struct {
	x   *Exchange
	req request
	sum protocol.Sum
	w   io.WriterAt
}

func (r *rangeFetch) run(ctx context.Context, sources []peer.ID) error {
	if r.req.Length == 0 {
		// No bytes need no file: a shuffle without content names none.
		return r.land(func(io.Writer) error { return nil })
	}
	if err := r.req.check(); err != nil {
		return err
	}
	err := r.local(ctx)
	if !errors.Is(err, storage.ErrNotFound) {
		return err
	}
	return rounds(ctx, func(said *answers) (done bool, err error) {
		said.about = r.req.CIDs[0]
		for _, source := range r.x.others(sources) {
			err := r.remote(ctx, source)
			if err == nil {
				return true, nil
			}
			if err := said.add(ctx, source, err); err != nil {
				return false, err
			}
		}
		return false, nil
	})
}

// local reads the range from the store. What a block's name says of its bytes need not be
// found out again.
func (r *rangeFetch) local(ctx context.Context) error {
	f, err := storage.NewFile(ctx, r.x.store, r.req.CIDs[0])
	if err != nil {
		return err
	}
	if r.req.Offset > f.Size() || r.req.Length > f.Size()-r.req.Offset {
		return fmt.Errorf("the file has %d bytes", f.Size())
	}
	if _, err := f.Seek(r.req.Offset, io.SeekStart); err != nil {
		return err
	}
	f.ReadAheadUntil(r.req.Offset + r.req.Length)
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
		return errSum // these bytes are the file's: no source has others
	}
	return nil
}

// remote has a source send the range, and, when other bytes come, once more after
// it has checked what it holds.
func (r *rangeFetch) remote(ctx context.Context, source peer.ID) error {
	from := func(req request) error {
		return r.land(func(w io.Writer) error {
			return r.x.ask(ctx, source, req, func(s *bufio.Reader) error { return receiveRange(s, req, w) })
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

// land has the range written, and holds the sum against it.
func (r *rangeFetch) land(write func(w io.Writer) error) error {
	l := landing{w: io.NewOffsetWriter(r.w, 0), hash: protocol.NewHasher(r.req.Length, r.sum.Kind)}
	if err := write(l); err != nil {
		return err
	}
	if l.hash.Sum() != r.sum {
		return errSum
	}
	return nil
}

// landing hashes what it passes on.
type landing struct {
	w    io.Writer
	hash *protocol.Hasher
}

// Write implements io.Writer. It fails with a *localError.
func (l landing) Write(p []byte) (int, error) {
	n, err := l.w.Write(p)
	_, _ = l.hash.Write(p[:n]) // it never fails
	if err != nil {
		return n, &localError{storage.DiskError(err)}
	}
	return n, nil
}

func receiveRange(r *bufio.Reader, req request, w io.Writer) error {
	h, err := readHeader(r)
	if err != nil {
		return err
	}
	switch {
	case h.Say == sayMissing:
		return errLacking
	case h.Say == sayBusy:
		return errBusy
	case h.Say == sayFailed:
		return fmt.Errorf("it says: %q", bounded(h.Text, maxAnswerBytes))
	case h.Say != sayRange || h.Size != req.Length:
		return fmt.Errorf("it sent a header of kind %d for %d bytes", h.Say, h.Size)
	}
	_, err = io.CopyN(w, r, req.Length)
	return err
}
