// Package tailproof verifies the end of a raw block without the rest of it.
//
// SHA-256 consumes its input in order. The sender supplies the hash's state after the bytes that it leaves
// out, and the receiver finishes the hash. Forging a tail takes a preimage of the compression function.
package tailproof

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// Align divides the offset of every tail.
const Align = sha256.BlockSize

// stateMagic begins the encoded state of a SHA-256 hash. The chaining value, a buffer and the length
// follow. Package hash promises to keep reading this encoding.
const stateMagic = "sha\x03"

// Prove returns the bytes of a block from offset on, preceded by what Open needs to verify them. The
// offset must be a multiple of Align.
func Prove(block []byte, offset int) []byte {
	h := sha256.New()
	h.Write(block[:offset])
	state, _ := h.(encoding.BinaryMarshaler).MarshalBinary() // it cannot fail
	return slices.Concat(state[len(stateMagic):][:sha256.Size], block[offset:])
}

// Open returns the tail in a result of Prove, if block c really has those bytes from offset to its end.
func Open(c protocol.CID, offset int, proof []byte) (tail []byte, ok bool) {
	if len(proof) < sha256.Size || offset < 0 || offset%Align != 0 {
		return nil, false
	}
	state := slices.Concat([]byte(stateMagic), proof[:sha256.Size], make([]byte, sha256.BlockSize))
	h := sha256.New()
	if h.(encoding.BinaryUnmarshaler).UnmarshalBinary(binary.BigEndian.AppendUint64(state, uint64(offset))) != nil {
		return nil, false
	}
	tail = proof[sha256.Size:]
	h.Write(tail)
	raw := protocol.NewCID(protocol.CodecRaw, nil)
	return tail, c == protocol.CID(h.Sum([]byte(raw[:len(raw)-sha256.Size])))
}
