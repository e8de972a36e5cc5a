package rendezvous

import (
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
)

// TestRankMovesLittle checks that removing a node leaves the order of the others unchanged.
func TestRankMovesLittle(t *testing.T) {
	ids := []peer.ID{"a", "b", "c", "d", "e", "f"}
	before := Rank("key", ids)
	for _, gone := range ids {
		rest := slices.DeleteFunc(slices.Clone(ids), func(id peer.ID) bool { return id == gone })
		want := slices.DeleteFunc(slices.Clone(before), func(id peer.ID) bool { return id == gone })
		if got := Rank("key", rest); !slices.Equal(got, want) {
			t.Errorf("without %s: %v, want %v", gone, got, want)
		}
	}
}
