package rendezvous

import (
	"fmt"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// TestKeepingIsRank checks that Keeping agrees with Keepers for every bucket.
func TestKeepingIsRank(t *testing.T) {
	k := NewKeeping()
	var members []peer.ID
	for i := range 40 {
		members = append(members, peer.ID(fmt.Sprintf("\x00\x02%02d", i)))
		if i%7 == 3 { // some members leave again
			members = slices.Delete(members, i/8, i/8+1)
		}
		of := k.Of(members, 6)
		for bucket := range protocol.EntryBuckets {
			if want := lists.First(6, Keepers(bucket, members)); !slices.Equal(of[bucket], want) {
				t.Fatalf("bucket %d of %d members: %q, want %q", bucket, len(members), of[bucket], want)
			}
		}
	}
}

func TestBucketsAreSharedEvenly(t *testing.T) {
	var members []peer.ID
	for i := range 50 {
		members = append(members, peer.ID(fmt.Sprintf("\x00\x02%02d", i)))
	}
	kept := map[peer.ID]int{}
	for _, ids := range NewKeeping().Of(members, 3) {
		for _, id := range ids {
			kept[id]++
		}
	}
	for _, id := range members {
		if kept[id] == 0 || kept[id] > 3*3*protocol.EntryBuckets/50 {
			t.Errorf("%q keeps %d buckets of %d", id, kept[id], protocol.EntryBuckets)
		}
	}
}
