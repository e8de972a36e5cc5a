package task

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Tracker is a Getter that records the first unavailable block. It also lets a task wait for its
// outstanding reads, which exist because files are read ahead.
type Tracker struct {
	storage.Getter

	mu    sync.Mutex
	lost  protocol.CID
	ended bool
	busy  sync.WaitGroup
}

var errEnded = errors.New("read after the task ended")

func (t *Tracker) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	return t.getFrom(ctx, t.Getter, c)
}

func (t *Tracker) getFrom(ctx context.Context, from storage.Getter, c protocol.CID) ([]byte, error) {
	t.mu.Lock()
	if t.ended {
		t.mu.Unlock()
		return nil, errEnded
	}
	t.busy.Add(1)
	t.mu.Unlock()
	defer t.busy.Done()
	data, err := from.Get(ctx, c)
	if err != nil && ctx.Err() == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		if !t.lost.Defined() {
			t.lost = c
		}
	}
	return data, err
}

// End rejects further reads and waits for the outstanding ones.
func (t *Tracker) End() {
	t.mu.Lock()
	t.ended = true
	t.mu.Unlock()
	t.busy.Wait()
}

// Failure converts an error from reading root into a task failure. It blames the unavailable block
// if there is one, and otherwise root, which is then malformed. Content that cannot be decompressed
// is not a lost input, because it fails on every node.
func (t *Tracker) Failure(root protocol.CID, err error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lost.Defined() {
		return Lost(t.lost, err)
	}
	if errors.Is(err, storage.ErrPacked) || errors.Is(err, storage.ErrBinary) {
		return &Failed{Kind: protocol.FailRecord, Text: err.Error(), cause: err}
	}
	return Lost(root, err)
}

// Reader converts the errors from reading root through r into task failures.
func (t *Tracker) Reader(root protocol.CID, r io.Reader) io.Reader {
	return stream.MapError(r.Read, func(err error) error { return t.Failure(root, err) })
}

// leafStreamer is a Tracker's Getter that reads raw blocks from another source.
type leafStreamer struct {
	tracker *Tracker
	leaves  storage.Getter
}

func (s leafStreamer) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if c.Codec() == protocol.CodecRaw {
		return s.tracker.getFrom(ctx, s.leaves, c)
	}
	return s.tracker.Get(ctx, c)
}

// GetTail implements storage.TailGetter.
func (s leafStreamer) GetTail(ctx context.Context, c protocol.CID, offset int64) []byte {
	if g, able := s.leaves.(storage.TailGetter); able {
		return g.GetTail(ctx, c, offset)
	}
	return nil
}

// inlinePutter is a Putter that remembers the last small block, which may be the entire result.
type inlinePutter struct {
	storage.Putter

	mu   sync.Mutex
	name protocol.CID
	data []byte
}

// Adder implements storage.Adder.
func (k *inlinePutter) Adder() storage.Putter { return k }

// Add implements storage.Adder. Every block of a result passes through it.
func (k *inlinePutter) Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error) {
	c, err := storage.AddBlock(ctx, k.Putter, codec, data)
	if err == nil && len(data) <= protocol.MaxInline {
		k.mu.Lock()
		k.name = c
		k.data = append([]byte{}, data...)
		k.mu.Unlock()
	}
	return c, err
}

// inline records a small result without storing it, and returns its CID. See Output.Block.
func (k *inlinePutter) inline(data []byte) protocol.CID {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.name = protocol.NewCID(protocol.CodecRaw, data)
	k.data = append([]byte{}, data...) // non-nil even if data is empty
	return k.name
}

// block returns the content of result if it is one small block without links.
func (k *inlinePutter) block(result protocol.CID) []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.name != result {
		return nil
	}
	switch result.Codec() {
	case protocol.CodecRaw:
		return k.data
	case protocol.CodecDagCBOR:
		var doc protocol.Shuffle
		if err := protocol.Decode(k.data, &doc); err == nil && !doc.File.Defined() {
			return k.data
		}
	}
	return nil
}

// faultReader records the read error, because the program may misreport or ignore it.
type faultReader struct {
	r   io.Reader
	err error // never io.EOF
}

func (f *faultReader) Read(p []byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	n, err := f.r.Read(p)
	if err != nil && err != io.EOF { // io.EOF is never wrapped
		f.err = err
	}
	return n, err
}

// faultWriter records the write error, because the program may misreport or ignore it.
type faultWriter struct {
	w   io.Writer
	err error
}

func (f *faultWriter) Write(p []byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	n, err := f.w.Write(p)
	f.err = err
	return n, err
}
