package protocol

import (
	"crypto/sha256"
	stdencoding "encoding"
	"encoding/binary"
	"slices"
)

// SHA-256 consumes its input in order, so the end of a block can be verified without the rest: the
// sender supplies the hash's state after the bytes that it leaves out, and the receiver finishes the
// hash. Forging such a tail takes a preimage of the compression function.

// TailAlign divides the offset of every tail.
const TailAlign = sha256.BlockSize

// stateMagic begins the encoded state of a SHA-256 hash. The chaining value, a buffer and the length
// follow. Package hash promises to keep reading this encoding.
const stateMagic = "sha\x03"

// ProveTail returns the bytes of a block from offset on, preceded by what OpenTail needs to verify
// them. The offset must be a multiple of TailAlign.
func ProveTail(block []byte, offset int) []byte {
	h := sha256.New()
	h.Write(block[:offset])
	state := must(h.(stdencoding.BinaryMarshaler).MarshalBinary())
	return slices.Concat(state[len(stateMagic):][:sha256.Size], block[offset:])
}

// OpenTail returns the tail in a result of ProveTail, if block c really has those bytes from offset to
// its end.
func (c CID) OpenTail(offset int, proof []byte) (tail []byte, ok bool) {
	if len(proof) < sha256.Size || offset < 0 || offset%TailAlign != 0 || c.hashCodec() != CodecRaw {
		return nil, false
	}
	state := slices.Concat([]byte(stateMagic), proof[:sha256.Size], make([]byte, sha256.BlockSize))
	h := sha256.New()
	if h.(stdencoding.BinaryUnmarshaler).UnmarshalBinary(binary.BigEndian.AppendUint64(state, uint64(offset))) != nil {
		return nil, false
	}
	tail = proof[sha256.Size:]
	h.Write(tail)
	prefix := cidPrefix(CodecRaw)
	return tail, CID(h.Sum(prefix[:])) == c
}
