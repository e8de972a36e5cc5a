package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// TestRollingLeasesOutlastALongPlacement asks for leases after their first deadline has passed.
func TestRollingLeasesOutlastALongPlacement(t *testing.T) {
	p := Placement{Leases: []protocol.SegmentLease{{Until: 100}, {}}, Rolling: time.Minute, leased: []peer.ID{"a"}}
	if got, want := p.leasesFor("a", time.Unix(500, 0)), []protocol.SegmentLease{{Until: 560}, {}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := p.leasesFor("b", time.Unix(500, 0)); got != nil {
		t.Errorf("a node that only has a cache gets %v", got)
	}
}
