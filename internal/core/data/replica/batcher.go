package replica

import (
	"context"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// smallBlock is the size of the largest block that is fetched in a batch. For larger ones, the
	// reader's own read-ahead is enough.
	smallBlock = 64 << 10
	// maxBatchBytes and maxBatchBlocks bound one batch.
	maxBatchBytes  = 1 << 20
	maxBatchBlocks = 512
	// maxCached bounds the bytes that a batcher caches.
	maxCached = 8 << 20
)

// batchFetch fetches blocks with a total size of at most limit.
type batchFetch func(ctx context.Context, cids []protocol.CID, limit int, sources []peer.ID) (map[protocol.CID][]byte, error)

// batcher fetches consecutive small blocks in one RPC. Without it, a result that consists of ten
// thousand one-line outputs would take ten thousand round trips.
type batcher struct {
	fetch batchFetch

	mu        sync.Mutex
	positions map[protocol.CID]position
	cache     map[protocol.CID][]byte
	order     []protocol.CID // of the cache, oldest first
	bytes     int
	inFlight  map[protocol.CID]chan struct{} // closed when the fetch ends
}

// position is the index of a block among its siblings.
type position struct {
	siblings *siblings
	index    int
}

// siblings are the links of one DAG node, with the size of the data below each.
type siblings struct {
	cids  []protocol.CID
	sizes []int64
}

func newBatcher(fetch batchFetch) *batcher {
	return &batcher{
		fetch: fetch, positions: map[protocol.CID]position{},
		cache: map[protocol.CID][]byte{}, inFlight: map[protocol.CID]chan struct{}{},
	}
}

// addSiblings records the links of a DAG node.
func (b *batcher) addSiblings(cids []protocol.CID, sizes []int64) {
	if len(cids) < 2 || len(cids) != len(sizes) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.positions)+len(cids) > maxTracked {
		clear(b.positions)
	}
	all := &siblings{cids, sizes}
	for i, c := range cids {
		if sizes[i] <= smallBlock && b.positions[c].siblings != all { // a repeated block keeps its first position
			b.positions[c] = position{all, i}
		}
	}
}

// put caches a block that was fetched by itself.
func (b *batcher) put(c protocol.CID, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cacheLocked(c, data)
}

// get returns a small block, and prefetches the following siblings that wanted accepts. It returns
// nil if the caller should fetch the block by itself.
func (b *batcher) get(ctx context.Context, c protocol.CID, sources []peer.ID, wanted func(protocol.CID) bool) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	for {
		if data, cached := b.cache[c]; cached {
			return data
		}
		pending := b.inFlight[c]
		if pending == nil {
			break
		}
		b.mu.Unlock()
		ok := lifetime.Await(ctx, pending)
		b.mu.Lock()
		if !ok {
			return nil
		}
	}
	at, known := b.positions[c]
	if !known {
		return nil
	}
	batch := b.batchLocked(at, wanted)
	if len(batch) < 2 {
		return nil
	}
	done := make(chan struct{})
	defer close(done)
	for _, c := range batch {
		b.inFlight[c] = done
	}

	b.mu.Unlock()
	fetched, _ := b.fetch(ctx, batch, maxCached, sources) // the fetch of a single block reports the error
	b.mu.Lock()

	for _, c := range batch {
		delete(b.inFlight, c)
		if data, ok := fetched[c]; ok {
			b.cacheLocked(c, data)
		}
	}
	return fetched[c]
}

// batchLocked returns the block at a position and the siblings to fetch with it.
func (b *batcher) batchLocked(at position, wanted func(protocol.CID) bool) []protocol.CID {
	var out []protocol.CID
	total := int64(0)
	for i := at.index; i < len(at.siblings.cids) && len(out) < maxBatchBlocks; i++ {
		c, size := at.siblings.cids[i], at.siblings.sizes[i]
		if size > smallBlock || total+size > maxBatchBytes {
			break
		}
		_, cached := b.cache[c]
		requested := b.inFlight[c] != nil || slices.Contains(out, c)
		if cached || requested || !wanted(c) {
			continue
		}
		out, total = append(out, c), total+size
	}
	return out
}

// cacheLocked caches a block and evicts the oldest ones to make room.
func (b *batcher) cacheLocked(c protocol.CID, data []byte) {
	if _, cached := b.cache[c]; cached {
		return
	}
	b.cache[c] = data
	b.order = append(b.order, c)
	for b.bytes += len(data); b.bytes > maxCached; b.order = b.order[1:] {
		b.bytes -= len(b.cache[b.order[0]])
		delete(b.cache, b.order[0])
	}
}
