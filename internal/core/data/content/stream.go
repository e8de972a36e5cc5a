package content

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// windowSegments is the number of segments for which a stream keeps room on this node.
const windowSegments = 3

// segmentStream is the Putter of an upload that gets its leaves in order, one at a time.
type segmentStream struct {
	*Upload
	ctx    context.Context // canceled when a placement fails
	cancel context.CancelCauseFunc

	refusal  error // the result of Arrange, which stands unless the mesh has the first leaf
	arranged int64 // the size up to which the content stays whole
	size     int64

	leaves    *storage.Hold  // of the leaves that are in no segment yet
	backlog   []storage.Part // those leaves, while the content is whole
	segmenter storage.Segmenter
	placing   *placements
	outOfRoom bool // this node has no room for the window, even without its cache
}

func (u *Upload) newStream(ctx context.Context) *segmentStream {
	w := &segmentStream{Upload: u, leaves: u.s.store.Hold(), arranged: storage.ChunkSize}
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	w.placing = newPlacements()
	return w
}

// Adder implements storage.Adder.
func (w *segmentStream) Adder() storage.Putter { return w }

// Put implements storage.Putter.
func (w *segmentStream) Put(ctx context.Context, c protocol.CID, data []byte) error {
	_, err := w.Add(ctx, c.Codec(), data)
	return err
}

// Add implements storage.Adder.
func (w *segmentStream) Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error) {
	if codec != protocol.CodecRaw {
		return w.hold.Add(ctx, codec, data)
	}
	if w.refusal != nil && !w.s.replicas.Exist(ctx, []protocol.CID{protocol.NewCID(codec, data)}) {
		return "", w.refusal
	}
	w.refusal = nil
	if size := w.size + int64(len(data)); !w.spread && size > w.arranged {
		// If it fits in no way, the store or the placement says so when it is true.
		w.arranged = size + storage.SegmentSize(size)
		_ = w.arrange(ctx, w.arranged+windowSegments*storage.SegmentSize(size), w.size)
	}
	if w.spread && w.size == 0 {
		w.makeRoom()
	}
	var c protocol.CID
	err := w.s.replicas.Space.OverTrash(ctx, func() (err error) {
		c, err = w.leaves.Add(ctx, codec, data)
		return err
	})
	if err != nil {
		return "", err
	}
	w.size = w.size + int64(len(data))
	w.backlog = append(w.backlog, storage.Part{CID: c, Size: int64(len(data))})
	if w.spread {
		err = w.advance()
	}
	return c, err
}

// advance adds the backlog to segments, and starts placing those that are complete.
func (w *segmentStream) advance() error {
	complete := false
	for _, leaf := range w.backlog {
		if complete = w.segmenter.Add(leaf.CID, leaf.Size); complete {
			if err := w.cut(); err != nil {
				return err
			}
		}
	}
	w.backlog = w.backlog[:0]
	if complete { // each leaf now has the guard of its segment
		w.leaves.Release()
		w.leaves = w.s.store.Hold()
		w.makeRoom()
	}
	return nil
}

// cut starts placing the open segment. Its leaves cannot be evicted until its copies are confirmed.
func (w *segmentStream) cut() error {
	c, err := w.segmenter.Cut(w.ctx, w.leaves)
	if err != nil || !c.Defined() || w.placed[c] {
		return err
	}
	w.placed[c] = true
	release, p := w.s.store.Guard([]protocol.CID{c}), w.placement()
	p.SelfLast = w.outOfRoom
	w.placing.start(storage.SegmentSize(w.size), func() {
		defer release()
		if _, err := w.s.replicas.PlacePieces(w.ctx, storage.Layout{Segments: []protocol.CID{c}}, p); err != nil {
			w.cancel(fmt.Errorf("placing a segment: %w", err))
		}
	})
	return nil
}

// makeRoom evicts the segments that have been placed, if the next ones might not fit.
func (w *segmentStream) makeRoom() {
	short := func() bool { return w.s.store.Space().Spare < windowSegments*storage.SegmentSize(w.size) }
	if w.outOfRoom = short(); w.outOfRoom {
		w.placing.wait() // failures cancel ctx
		w.s.replicas.Space.ReclaimSize(w.ctx, windowSegments*storage.SegmentSize(w.size), w.s.cluster.ID())
		w.outOfRoom = short()
		w.evicted = true
	}
}

// finish places the last segment and waits for all. It takes and returns the error of the stream.
func (w *segmentStream) finish(err error) error {
	if err == nil && w.spread {
		err = w.cut()
	}
	if err != nil {
		w.cancel(err)
	}
	w.placing.wait() // failures cancel ctx
	err = context.Cause(w.ctx)
	w.cancel(nil)
	if w.spread {
		w.leaves.Release()
	} else {
		w.cleanups = append(w.cleanups, w.leaves.Release)
	}
	if w.size > 0 && errors.Is(err, storage.ErrFull) {
		w.evicted = true
	}
	return err
}
