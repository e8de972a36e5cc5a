package protocol

import (
	"crypto/sha256"
	"hash"

	"lukechampine.com/blake3"
)

// SumChunk is the size of the separately hashed chunks of a large partition.
const SumChunk = 1 << 20

// SumKind is the method for hashing a partition of a shuffle file.
type SumKind uint8

const (
	// SumWhole is the SHA-256 of all bytes.
	SumWhole SumKind = iota
	// SumChunked is the SHA-256 of a partition of up to SumChunk bytes. For a larger one, it is the
	// SHA-256 of its chunks' SHA-256 hashes, which are also in the CIDs of their blocks.
	SumChunked
	// SumBlake3 is like SumChunked but hashes each chunk with BLAKE3. That is about ten times
	// faster on a processor without SHA instructions.
	SumBlake3
)

// Sum is the checksum of one partition of a shuffle file.
type Sum struct {
	Digest Digest
	Kind   SumKind
}

// Codec returns the NewCID codec for blocks that hold chunks.
func (k SumKind) Codec() uint64 {
	if k == SumBlake3 {
		return RawBlake3
	}
	return CodecRaw
}

// Of returns the Sum of up to SumChunk bytes.
func (k SumKind) Of(data []byte) Sum {
	if k == SumBlake3 {
		return Sum{blake3.Sum256(data), k}
	}
	return Sum{sha256.Sum256(data), k}
}

// OfBlocks returns the Sum of a partition that is stored as one block per chunk.
func (k SumKind) OfBlocks(blocks []CID) Sum {
	var chunks []byte
	for _, c := range blocks {
		chunks = append(chunks, c.digest()...)
	}
	return Sum{joinSums(chunks), k}
}

// Hasher computes the Sum of a known number of bytes.
type Hasher struct {
	kind   SumKind
	left   int64 // bytes not yet written
	hash   hash.Hash
	hashed int64 // bytes in the current chunk
	chunks []byte
}

// NewHasher returns a Hasher for length bytes.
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

// WriteBlock is like Write for the content of a raw block that is known to match c. It does not
// hash a block that is exactly one chunk.
func (h *Hasher) WriteBlock(p []byte, c CID) {
	n := int64(len(p))
	atChunkStart := h.kind != SumWhole && h.hashed == 0
	fillsChunk := n > 0 && n == min(h.left, SumChunk)
	if atChunkStart && fillsChunk && h.canReuse(c) {
		h.chunks = append(h.chunks, c.digest()...)
		h.left -= n
		return
	}
	_, _ = h.Write(p) // it never fails
}

// canReuse reports whether c contains a digest of the kind that h computes.
func (h *Hasher) canReuse(c CID) bool { return c != "" && c.hashCodec() == h.kind.Codec() }

// end finishes a chunk.
func (h *Hasher) end() {
	h.chunks = h.hash.Sum(h.chunks)
	h.hash.Reset()
	h.hashed = 0
}

// Sum returns the checksum of all bytes written. The caller must not write afterward.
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

// digest returns the hash in a CID.
func (c CID) digest() string { return string(c[max(0, len(c)-sha256.Size):]) }
