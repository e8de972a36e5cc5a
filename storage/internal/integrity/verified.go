// Package integrity has the bookkeeping of a store's checks: which blocks are known to be intact, which
// are lost, and how fast a scrub may read. Verified and Lost are safe for concurrent use.
package integrity

import (
	"hash/maphash"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// maxVerified limits a Verified. It covers 64 GiB of chunks in about 8 MiB.
const maxVerified = 1 << 16

// Verified remembers the blocks that were verified against their CIDs since it was created. Later reads
// compare a 64-bit checksum instead, which costs a tenth as much or less and still detects disk
// corruption. The checksum has a random seed, so an attacker cannot construct a collision.
type Verified struct {
	seed maphash.Seed

	mu   sync.Mutex
	sums map[protocol.CID]uint64
}

// NewVerified returns an empty cache.
func NewVerified() *Verified {
	return &Verified{seed: maphash.MakeSeed(), sums: map[protocol.CID]uint64{}}
}

// Note remembers that data matches c.
func (p *Verified) Note(c protocol.CID, data []byte) {
	if len(data) <= protocol.MaxInline { // hashing it again is cheaper than caching
		return
	}
	sum := maphash.Bytes(p.seed, data)
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.sums[c]; !known && len(p.sums) >= maxVerified {
		for other := range p.sums { // evict any block; it will be hashed again
			delete(p.sums, other)
			break
		}
	}
	p.sums[c] = sum
}

// Has reports whether a block was noted, which means that it is not small.
func (p *Verified) Has(c protocol.CID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, known := p.sums[c]
	return known
}

// Verify reports whether data matches c.
func (p *Verified) Verify(c protocol.CID, data []byte) bool {
	p.mu.Lock()
	sum, known := p.sums[c]
	p.mu.Unlock()
	if known && sum == maphash.Bytes(p.seed, data) {
		return true
	}
	if !c.Verify(data) {
		return false
	}
	p.Note(c, data)
	return true
}
