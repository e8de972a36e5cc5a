package protocol

import (
	"crypto/sha256"
	"hash"

	"lukechampine.com/blake3"
)

// SumChunk is how much of a partition has a hash of its own where it has more.
const SumChunk = 1 << 20

// SumKind is how the bytes of a partition of a shuffle file are hashed.
type SumKind uint8

const (
	// SumWhole is the SHA-256 of all bytes.
	SumWhole SumKind = iota
	// SumChunked is the SHA-256 of up to SumChunk bytes, and of more that of the SHA-256s of
	// their chunks: those of blocks that hold these have them in their names.
	SumChunked
	// SumBlake3 is SumChunked with the BLAKE3 of each chunk. A processor without
	// instructions for SHA-256 finds it some ten times as fast.
	SumBlake3
)

// Sum is what the bytes of one partition of a shuffle file hash to.
type Sum struct {
	Digest Digest
	Kind   SumKind
}

// Codec is by which blocks are named that hold chunks.
func (k SumKind) Codec() uint64 {
	if k == SumBlake3 {
		return RawBlake3
	}
	return CodecRaw
}

// Of is the Sum of up to SumChunk bytes.
func (k SumKind) Of(data []byte) Sum {
	if k == SumBlake3 {
		return Sum{blake3.Sum256(data), k}
	}
	return Sum{sha256.Sum256(data), k}
}

// OfBlocks is the Sum of a partition that stands in blocks, each a chunk.
func (k SumKind) OfBlocks(blocks []CID) Sum {
	var chunks []byte
	for _, c := range blocks {
		chunks = append(chunks, c.digest()...)
	}
	return Sum{joinSums(chunks), k}
}

// Hasher finds the Sum of so many bytes that are written to it.
type Hasher struct {
	kind   SumKind
	left   int64 // bytes that have not come
	hash   hash.Hash
	hashed int64 // bytes of the chunk that has begun
	chunks []byte
}

// NewHasher returns the Hasher of length bytes.
func NewHasher(length int64, kind SumKind) *Hasher {
	h := &Hasher{kind: kind, left: length}
	if kind == SumBlake3 {
		h.hash = blake3.New(sha256.Size, nil)
	} else {
		h.hash = sha256.New()
	}
	return h
}

// Write implements io.Writer. It never fails.
func (h *Hasher) Write(p []byte) (int, error) {
	n := len(p)
	for h.kind != SumWhole && h.hashed+int64(len(p)) >= SumChunk {
		rest := SumChunk - h.hashed
		h.hash.Write(p[:rest])
		h.left, p = h.left-rest, p[rest:]
		h.end()
	}
	h.hash.Write(p)
	h.hashed += int64(len(p))
	h.left -= int64(len(p))
	return n, nil
}

// WriteBlock is Write of the content of a raw block, which is known to be what c names. A
// block that is a chunk need not be hashed.
func (h *Hasher) WriteBlock(p []byte, c CID) {
	n := int64(len(p))
	if h.kind != SumWhole && h.hashed == 0 && n > 0 && n == min(h.left, SumChunk) && c != "" && c.naming() == h.kind.Codec() {
		h.chunks, h.left = append(h.chunks, c.digest()...), h.left-n
		return
	}
	_, _ = h.Write(p) // it never fails
}

// end ends a chunk.
func (h *Hasher) end() {
	h.chunks = h.hash.Sum(h.chunks)
	h.hash.Reset()
	h.hashed = 0
}

// Sum is that of all that was written. Nothing more may be.
func (h *Hasher) Sum() Sum {
	if h.hashed > 0 || len(h.chunks) == 0 {
		h.end()
	}
	return Sum{joinSums(h.chunks), h.kind}
}

func joinSums(chunks []byte) Digest {
	if len(chunks) == sha256.Size {
		return Digest(chunks)
	}
	return sha256.Sum256(chunks)
}

// digest is the hash in a CID.
func (c CID) digest() string { return string(c[max(0, len(c)-sha256.Size):]) }
