package scheduler

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

func TestReconcilerComparesOnlyAfterChanges(t *testing.T) {
	const jobs = 2*protocol.MaxEndedJobs + 1
	r, now := NewReconciler("self"), time.Unix(1e9, 0)
	job := func(i int) protocol.CID { return protocol.NewCID(protocol.CodecDagCBOR, fmt.Append(nil, i)) }
	expect := func(after string, agree bool, want map[peer.ID]int) {
		t.Helper()
		got := map[peer.ID]int{}
		for range time.Hour / time.Second {
			now = now.Add(time.Second)
			for id, versions := range r.Due(now) {
				if got[id] += len(versions); len(versions) > protocol.MaxEndedJobs {
					t.Fatalf("%d versions in one request", len(versions))
				}
				for _, v := range versions {
					if agree {
						r.Agreed(id, v)
					}
				}
			}
		}
		if !maps.Equal(got, want) {
			t.Fatalf("in the hour after %s, compared %v, want %v", after, got, want)
		}
	}
	for i := range jobs {
		r.Set(job(i), 3, protocol.Digest{1})
	}
	r.SetMembers([]peer.ID{"self", "a"})
	expect("the start", true, map[peer.ID]int{"a": jobs})
	r.SetMembers([]peer.ID{"a", "self"})
	r.Set(job(0), 3, protocol.Digest{1})
	if expect("no change", true, nil); len(r.pending)+len(r.unranked) > 0 {
		t.Fatalf("an idle node still looks at %d jobs", len(r.pending)+len(r.unranked))
	}
	r.SetMembers([]peer.ID{"self", "a", "b"})
	expect("a join", true, map[peer.ID]int{"b": jobs})
	r.SetMembers([]peer.ID{"self", "b"})
	expect("a departure", true, nil)
	r.SetMembers([]peer.ID{"self", "a", "b"})
	expect("a return", true, map[peer.ID]int{"a": jobs})

	r.Set(job(0), 3, protocol.Digest{2})
	expect("a late fact that is refused", false, map[peer.ID]int{"a": 12, "b": 12})
	r.Agreed("a", protocol.JobVersion{Job: job(0), Digest: protocol.Digest{1}})
	r.Agreed("b", protocol.JobVersion{Job: job(0), Digest: protocol.Digest{2}})
	expect("an outdated and a current answer", false, map[peer.ID]int{"a": 2})
	r.Forget(job(0))
	expect("its deletion", false, nil)
}
