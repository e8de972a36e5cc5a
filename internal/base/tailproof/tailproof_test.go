package tailproof

import (
	"bytes"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestOnlyTheTrueTailOpens(t *testing.T) {
	block := bytes.Repeat([]byte("0123456789"), 100)
	c := protocol.NewCID(protocol.CodecRaw, block)
	for offset := 0; offset <= len(block); offset += Align {
		proof := Prove(block, offset)
		if tail, ok := Open(c, offset, proof); !ok || !bytes.Equal(tail, block[offset:]) {
			t.Fatalf("the tail from %d is %q, %v", offset, tail, ok)
		}
		wrong := [][]byte{proof[:len(proof)-1], append(slices.Clone(proof), 0), nil}
		for i := range proof {
			changed := slices.Clone(proof)
			changed[i] ^= 1
			wrong = append(wrong, changed)
		}
		for _, forged := range wrong {
			if _, ok := Open(c, offset, forged); ok {
				t.Fatalf("a changed proof from %d opens", offset)
			}
		}
		for _, other := range []int{offset + 1, offset + Align, offset - Align} {
			if _, ok := Open(c, other, proof); ok {
				t.Fatalf("the proof from %d opens at %d", offset, other)
			}
		}
	}
}
