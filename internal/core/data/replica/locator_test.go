package replica

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

func TestLocatorSharesSegmentsBySlots(t *testing.T) {
	const size = 1 << 30
	ids := []peer.ID{"a", "b", "c", "d", "e", "f", "g", "only stores"}
	l := Locator{Slots: map[peer.ID]int{"a": 2, "b": 1, "c": 1, "d": 1, "e": 1, "f": 1, "g": 1}}
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		sizes, found := map[protocol.CID]int64{}, Holders{}
		for at := int64(0); at < size; at += storage.SegmentSize(at) {
			c := protocol.CID(fmt.Sprint(at))
			sizes[c] = storage.SegmentSize(at)
			for _, i := range rng.Perm(len(ids))[:3] {
				found[c] = append(found[c], ids[i])
			}
		}

		places, load := l.balance(sizes, found), map[string]int64{}
		for c, bytes := range sizes {
			if !slices.ContainsFunc(found[c], func(id peer.ID) bool { return id.String() == places[c] }) {
				t.Fatalf("seed %d: a segment of %v goes to %q", seed, found[c], places[c])
			}
			load[places[c]] += bytes
		}
		for _, id := range ids {
			if fair := size / 8 * int64(l.Slots[id]); load[id.String()] > fair*11/10 {
				t.Errorf("seed %d: node %q reads %d bytes, and its share is %d", seed, string(id), load[id.String()], fair)
			}
		}
	}
}
