// Package recent keeps the blocks that a store has just read or written in memory. The zero values of its
// types are empty, and they are safe for concurrent use.
package recent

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
	readCacheMinSize = protocol.MaxInline + 1
	// readCacheSize is the number of large blocks cached, and also the number of UnixFS nodes of
	// any size. It covers what the tasks of a stage share.
	readCacheSize = 4
	// cacheIdleTime is how long a cache survives after its last use, so that an idle store holds no
	// blocks in memory.
	cacheIdleTime = time.Second
)

type block struct {
	CID  protocol.CID
	Data []byte
}

// Reads holds the large blocks and UnixFS nodes that were most recently read and verified.
type Reads struct {
	mu            sync.Mutex
	blocks, nodes []block // most recently used first
	forget        *time.Timer
}

// listFor returns the list that would hold c. The caller holds mu.
func (r *Reads) listFor(c protocol.CID) *[]block {
	if c.Codec() == protocol.CodecDagPB {
		return &r.nodes
	}
	return &r.blocks
}

// Get returns a block if it is cached.
func (r *Reads) Get(c protocol.CID) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := *r.listFor(c)
	at := slices.IndexFunc(known, func(b block) bool { return b.CID == c })
	if at < 0 {
		return nil
	}
	b := known[at]
	copy(known[1:at+1], known[:at])
	known[0] = b
	r.forget.Reset(cacheIdleTime)
	return b.Data
}

// Put caches a block if that is worthwhile.
func (r *Reads) Put(c protocol.CID, data []byte) {
	if len(data) < readCacheMinSize && c.Codec() != protocol.CodecDagPB {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.listFor(c)
	*known = slices.Insert((*known)[:min(len(*known), readCacheSize-1)], 0, block{c, data})
	if r.forget == nil {
		r.forget = time.AfterFunc(cacheIdleTime, r.Clear)
	}
	r.forget.Reset(cacheIdleTime)
}

// Clear empties the cache.
func (r *Reads) Clear() {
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

// Writes holds the small blocks of recent batches. They are task results that the next stage
// reads a moment later, and a database lookup takes longer than such a task. The cache has two
// generations and evicts the older one as a whole.
type Writes struct {
	mu         sync.Mutex
	young, old map[protocol.CID]string
	bytes      int // of young
	forget     *time.Timer
}

// Get returns a block if it is cached.
func (f *Writes) Get(c protocol.CID) ([]byte, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	data, known := f.young[c]
	if !known {
		data, known = f.old[c]
	}
	return []byte(data), known
}

// Put caches a block that is in the database. The caller must prevent its concurrent deletion.
func (f *Writes) Put(c protocol.CID, data []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.young == nil || f.bytes >= writeCacheBytes {
		f.old = f.young
		f.young = make(map[protocol.CID]string, len(f.old))
		f.bytes = 0
	}
	f.young[c] = string(data)
	f.bytes += writeCacheOverhead + len(data)
	if f.forget == nil {
		f.forget = time.AfterFunc(cacheIdleTime, f.Clear)
	}
	f.forget.Reset(cacheIdleTime)
}

// Clear empties the cache.
func (f *Writes) Clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.young, f.old = nil, nil
}
