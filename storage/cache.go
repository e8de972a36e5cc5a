package storage

import (
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// readCacheMinSize is the size of the smallest cached block, which is the smallest with a file
	// of its own. Reading and hashing a 1 MiB chunk takes a millisecond or two, which every small
	// task that shares the chunk would otherwise pay.
	readCacheMinSize = smallBlock + 1
	// readCacheSize is the number of large blocks cached, and also the number of UnixFS nodes of
	// any size. It covers what the tasks of a stage share.
	readCacheSize = 4
	// cacheIdleTime is how long a cache survives after its last use, so that an idle store holds no
	// blocks in memory.
	cacheIdleTime = time.Second
)

// readCache holds the large blocks and UnixFS nodes that were most recently read and verified.
type readCache struct {
	mu            sync.Mutex
	blocks, nodes []Block // most recently used first
	forget        *time.Timer
}

// listFor returns the list that would hold c. The caller holds mu.
func (r *readCache) listFor(c protocol.CID) *[]Block {
	if c.Codec() == protocol.CodecDagPB {
		return &r.nodes
	}
	return &r.blocks
}

func (r *readCache) get(c protocol.CID) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := *r.listFor(c)
	at := slices.IndexFunc(known, func(b Block) bool { return b.CID == c })
	if at < 0 {
		return nil
	}
	b := known[at]
	copy(known[1:at+1], known[:at])
	known[0] = b
	r.forget.Reset(cacheIdleTime)
	return b.Data
}

func (r *readCache) put(c protocol.CID, data []byte) {
	if len(data) < readCacheMinSize && c.Codec() != protocol.CodecDagPB {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.listFor(c)
	*known = slices.Insert((*known)[:min(len(*known), readCacheSize-1)], 0, Block{c, data})
	if r.forget == nil {
		r.forget = time.AfterFunc(cacheIdleTime, r.clear)
	}
	r.forget.Reset(cacheIdleTime)
}

func (r *readCache) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blocks, r.nodes = nil, nil
}

const (
	// writeCacheBytes limits one generation of the write cache. Each block counts as its size plus
	// writeCacheOverhead.
	writeCacheBytes    = 1 << 20
	writeCacheOverhead = 96
)

// writeCache holds the small blocks of recent batches. They are task results that the next stage
// reads a moment later, and a database lookup takes longer than such a task. The cache has two
// generations and evicts the older one as a whole.
type writeCache struct {
	mu         sync.Mutex
	young, old map[protocol.CID]string
	bytes      int // of young
	forget     *time.Timer
}

func (f *writeCache) get(c protocol.CID) ([]byte, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	data, known := f.young[c]
	if !known {
		data, known = f.old[c]
	}
	return []byte(data), known
}

// put caches blocks that are in the database. The caller must prevent their concurrent deletion.
func (f *writeCache) put(blocks []Block) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range blocks {
		if f.young == nil || f.bytes >= writeCacheBytes {
			f.old = f.young
			f.young = make(map[protocol.CID]string, len(f.old))
			f.bytes = 0
		}
		f.young[b.CID] = string(b.Data)
		f.bytes += writeCacheOverhead + len(b.Data)
	}
	if f.forget == nil {
		f.forget = time.AfterFunc(cacheIdleTime, f.clear)
	}
	f.forget.Reset(cacheIdleTime)
}

func (f *writeCache) clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.young, f.old = nil, nil
}
