package storage

import (
	"hash/maphash"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// maxVerified limits a verifiedSet. It covers 64 GiB of chunks in about 8 MiB.
const maxVerified = 1 << 16

// verifiedSet remembers the blocks that were verified against their CIDs since it was created. Later reads
// compare a 64-bit checksum instead, which costs a tenth as much or less and still detects disk
// corruption. The checksum has a random seed, so an attacker cannot construct a collision.
// It is safe for concurrent use.
type verifiedSet struct {
	seed maphash.Seed

	mu   sync.Mutex
	sums map[protocol.CID]uint64
}

// newVerifiedSet returns an empty cache.
func newVerifiedSet() *verifiedSet {
	return &verifiedSet{seed: maphash.MakeSeed(), sums: map[protocol.CID]uint64{}}
}

// Note remembers that data matches c.
func (p *verifiedSet) Note(c protocol.CID, data []byte) {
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
func (p *verifiedSet) Has(c protocol.CID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, known := p.sums[c]
	return known
}

// Verify reports whether data matches c.
func (p *verifiedSet) Verify(c protocol.CID, data []byte) bool {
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
