package entries

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/protocol"
)

// TestRemovedPinStaysRemoved has a node return with a pin that the others removed 120 days ago.
func TestRemovedPinStaysRemoved(t *testing.T) {
	nodes, region := newRegion(t, 3)
	pin := pins.Pin{CID: protocol.NewCID(protocol.CodecRaw, nil), Copies: 3}
	removed := time.Now().Add(-120 * 24 * time.Hour).UnixMicro()
	store(t, nodes[2], &protocol.Entry{EntryName: pin.Name(), Value: pin.Encode(), Stamp: protocol.Stamp{At: removed - 1}})
	store(t, nodes[0], &protocol.Entry{EntryName: pin.Name(), Deleted: true, Stamp: protocol.Stamp{At: removed}})
	for _, online := range []int{2, 3} {
		region.alive = region.storing[:online]
		for range 3 {
			for _, e := range nodes[:online] {
				e.antiEntropy.expiredAt = time.Time{}
				e.antiEntropy.round(t.Context())
			}
		}
	}
	for i, e := range nodes {
		if e.Count() != 0 {
			t.Errorf("replica %d has %d entries, want neither the pin nor its tombstone", i, e.Count())
		}
	}
}
