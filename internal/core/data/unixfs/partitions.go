package unixfs

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// ownBlocksFrom is the size from which a partition gets blocks of its own, whose CIDs determine
	// its checksum. Smaller partitions share blocks to keep the number of blocks low.
	ownBlocksFrom = 256 << 10
	// storeConcurrency is the number of blocks of one file that are written at once.
	storeConcurrency = 2
)

// Partitions writes the file of a protocol.Shuffle, one partition after another. See
// storage.Partitions for details.
type Partitions struct {
	ctx     context.Context // for all writes, since io.Writer takes no context
	put     dag.Adder
	sums    protocol.SumKind
	storing *errgroup.Group
	failed  context.Context // canceled when a block cannot be stored
	cancel  context.CancelFunc

	leaves []*Subtree // each is filled in once its block is stored
	free   chan []byte
	held   []byte // bytes not yet in a block

	parts  []partition // finished partitions
	begin  int         // offset of the current partition in held
	length int64       // length of the current partition
	blocks int         // number of blocks that hold only the current partition
	hash   *protocol.Hasher
}

// partition is a finished partition.
type partition struct {
	length int64
	sum    protocol.Digest
	blocks []*Subtree // its own blocks, if any, whose CIDs determine sum
}

// NewPartitions returns a writer that stores partitions in p. See storage.NewPartitions for
// details.
func NewPartitions(ctx context.Context, p dag.Adder, sums protocol.SumKind) *Partitions {
	w := &Partitions{put: p, sums: sums, free: make(chan []byte, storeConcurrency+1)}
	w.ctx, w.cancel = context.WithCancel(ctx)
	w.storing, w.failed = errgroup.WithContext(w.ctx)
	w.storing.SetLimit(storeConcurrency)
	w.next()
	return w
}

// ownBlocks reports whether large partitions get blocks of their own.
func (w *Partitions) ownBlocks() bool { return w.sums != protocol.SumWhole }

func (w *Partitions) next() {
	w.begin = len(w.held)
	w.length, w.blocks = 0, 0
	if !w.ownBlocks() {
		w.hash = protocol.NewHasher(0, w.sums)
	}
}

// Write appends to the current partition. See storage.Partitions.Write for details.
func (w *Partitions) Write(p []byte) (int, error) {
	if w.failed.Err() != nil {
		return 0, context.Cause(w.failed)
	}
	if !w.ownBlocks() {
		_, _ = w.hash.Write(p) // it never fails
	}
	w.length += int64(len(p))
	for rest := p; ; {
		n := min(len(rest), ChunkSize-len(w.held))
		w.held, rest = append(w.held, rest[:n]...), rest[n:]
		if len(rest) == 0 {
			return len(p), nil
		}
		w.flush()
	}
}

// flush stores the buffered bytes. If the current partition may get its own blocks, it stores only
// the bytes that precede that partition, if any.
func (w *Partitions) flush() {
	data := w.held
	w.held = w.buffer()
	if w.ownBlocks() && w.begin > 0 {
		w.held = append(w.held, data[w.begin:]...)
		data = data[:w.begin]
	} else {
		w.blocks++
	}
	w.begin = 0
	w.store(data)
}

// End finishes the current partition and starts the next.
func (w *Partitions) End() {
	done := partition{length: w.length}
	switch {
	case !w.ownBlocks():
		done.sum = w.hash.Sum().Digest
	case w.length < ownBlocksFrom:
		done.sum = w.sums.Of(w.held[w.begin:]).Digest
	default:
		if w.begin > 0 {
			w.flush()
		}
		w.flush()
		done.blocks = w.leaves[len(w.leaves)-w.blocks:]
	}
	w.parts = append(w.parts, done)
	w.next()
}

// buffer returns a free chunk buffer. Only the writer's first buffer grows on demand, since most
// results are small.
func (w *Partitions) buffer() []byte {
	select {
	case b := <-w.free:
		return b
	default:
		return make([]byte, 0, ChunkSize)
	}
}

func (w *Partitions) store(data []byte) {
	leaf := new(Subtree)
	w.leaves = append(w.leaves, leaf)
	w.storing.Go(func() error {
		c, err := w.put.Add(w.failed, w.sums.Codec(), data)
		*leaf = leafOf(c, data)
		select {
		case w.free <- data[:0]:
		default:
		}
		return err
	})
}

// Finish waits until all blocks are stored and returns the shuffle's description.
func (w *Partitions) Finish() (protocol.Shuffle, error) {
	if len(w.held) > 0 {
		w.store(w.held)
	}
	if err := w.storing.Wait(); err != nil {
		return protocol.Shuffle{}, err
	}
	var doc protocol.Shuffle
	at := int64(0)
	for _, p := range w.parts {
		if len(p.blocks) > 0 {
			p.sum = w.sums.OfBlocks(cidsOf(p.blocks)).Digest
		}
		doc.Parts = append(doc.Parts, protocol.Partition{Offset: at, Length: p.length, Sum: p.sum})
		at += p.length
	}
	if at == 0 {
		return doc, nil
	}
	leaves := make([]Subtree, len(w.leaves))
	for i, leaf := range w.leaves {
		leaves[i] = *leaf
	}
	file, err := Balance(w.ctx, w.put, leaves)
	doc.File = file.Link.CID
	return doc, err
}

func cidsOf(leaves []*Subtree) []protocol.CID {
	out := make([]protocol.CID, len(leaves))
	for i, leaf := range leaves {
		out[i] = leaf.Link.CID
	}
	return out
}

// Close cancels pending writes and waits for them to end.
func (w *Partitions) Close() {
	w.cancel()
	_ = w.storing.Wait() // Finish reports the error
}
