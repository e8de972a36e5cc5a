package storage

import (
	"slices"
	"strconv"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// TestVerifiedIsBounded overfills the cache, and verifies a block whose bytes have changed.
func TestVerifiedIsBounded(t *testing.T) {
	p := newVerifiedSet()
	for i := range maxVerified {
		p.sums[protocol.CID(strconv.Itoa(i))] = 0
	}
	data := make([]byte, 2*protocol.MaxInline)
	c := protocol.NewCID(protocol.CodecRaw, data)
	p.Note(c, data)
	if len(p.sums) != maxVerified || !p.Has(c) {
		t.Errorf("the cache has %d blocks, want %d with the latest", len(p.sums), maxVerified)
	}
	changed := slices.Clone(data)
	changed[0] ^= 1
	got := []bool{p.Verify(c, data), p.Verify(c, changed), p.Verify(c, data)}
	if !slices.Equal(got, []bool{true, false, true}) {
		t.Errorf("the right, the changed and the right bytes verify as %v", got)
	}
}
