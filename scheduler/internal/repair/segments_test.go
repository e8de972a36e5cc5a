package repair

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

func piece(names ...any) protocol.CID {
	return protocol.NewCID(protocol.CodecDagCBOR, fmt.Append(nil, names...))
}

// TestSegmentsFollowCapacity gives one of four nodes four times the space of each other one. The
// share is random, and off by more than a quarter in about one mesh of 400.
func TestSegmentsFollowCapacity(t *testing.T) {
	const segments, share = 200, 200 * 4 / 7.0
	var outliers []float64
	for mesh := range 200 {
		id := func(i int) peer.ID { return peer.ID(fmt.Sprint(mesh, "/", i)) }
		capacities, held := rendezvous.Capacities{id(0): 400, id(1): 100, id(2): 100, id(3): 100}, 0.0
		for i := range segments {
			if capacities.Rank(rendezvous.SegmentKey(rendezvous.SegmentBucket(piece(mesh, i))), slices.Collect(maps.Keys(capacities)))[0] == id(0) {
				held++
			}
		}
		if math.Abs(held-share) > share/4 {
			outliers = append(outliers, held)
		}
	}
	if len(outliers) > 2 {
		t.Errorf("the large node has %v of %d segments, want about %.0f", outliers, segments, share)
	}
}

func TestNodesWithoutACapacityGetNoSegments(t *testing.T) {
	capacities, members := rendezvous.Capacities{"a": 1, "old": 0}, []peer.ID{"a", "old", "unknown"}
	if got := capacities.Rank(rendezvous.SegmentKey(7), members); !slices.Equal(got, members[:1]) {
		t.Errorf("a bucket of pieces ranks %q", got)
	}
	if got := capacities.Rank("pins", members); !slices.Equal(got, rendezvous.Rank("pins", members)) {
		t.Errorf("another key ranks %q", got)
	}
}

// TestIdleCostDoesNotGrowWithSegments counts the surveys of an idle hour, and the state between them.
func TestIdleCostDoesNotGrowWithSegments(t *testing.T) {
	for _, segments := range []int{1000, 10_000} {
		now, holders := repairEpoch, []peer.ID{"a", "b", "c"}
		r := NewRepair(now, RepairConfig{Self: "a"})
		r.SetMembers(now, []member.Node{{ID: "a", Capacity: 1}, {ID: "b", Capacity: 1}, {ID: "c", Capacity: 1}})
		buckets := map[string]Survey{}
		for i := range segments {
			key := rendezvous.SegmentKey(rendezvous.SegmentBucket(piece(i)))
			item := Item{Root: piece(i), Owner: piece("file", i/10), Copies: 3, Primary: true, Ranked: true}
			buckets[key] = Survey{Key: key, Items: append(buckets[key].Items, item), Holders: append(buckets[key].Holders, holders)}
			r.Track(now, RepairGroup{Key: key, Want: protocol.MaxCopies})
		}
		surveys, sets, idle := 0, 0, now.Add(time.Hour)
		for ; now.Before(idle.Add(time.Hour)); now = r.Wake(RepairRoutine) {
			for _, key := range r.Next(now, RepairRoutine, rendezvous.SegmentBuckets) {
				if r.Done(now, buckets[key]); now.After(idle) {
					surveys++
				}
			}
		}
		for _, g := range r.groups {
			sets += len(g.observed)
		}
		if limit := auditBatch * int(time.Hour/auditGap); surveys == 0 || surveys > limit || sets > rendezvous.SegmentBuckets {
			t.Errorf("%d segments take %d surveys in an idle hour, and %d sets of holders", segments, surveys, sets)
		}
	}
}
