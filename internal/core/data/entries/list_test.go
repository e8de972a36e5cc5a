package entries

import (
	"fmt"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// TestListLiveOmitsOnlySettledTombstones lists many keys that all replicas have deleted, and one deletion that a
// replica has missed.
func TestListLiveOmitsOnlySettledTombstones(t *testing.T) {
	nodes, _ := newRegion(t, 3)
	now := nodes[0].cfg.Clock().UnixMicro()
	entry := func(name string, age int64, isDeleted bool) *protocol.Entry {
		return &protocol.Entry{EntryName: key(name), Stamp: protocol.Stamp{At: now - age}, Deleted: isDeleted}
	}
	for i, e := range nodes {
		all := []*protocol.Entry{entry("live", 2, false), entry("missed", 2, false)}
		for n := range 20 {
			all = append(all, entry(fmt.Sprint("gone/", n), 1, true))
		}
		store(t, e, all...)
		for bucket := range protocol.EntryBuckets {
			must(t, e.local.coverage.set([]int{bucket}, true))
		}
		if i > 0 {
			store(t, e, entry("missed", 1, true))
		}
	}

	for i, e := range nodes {
		all, err := e.ListLive(t.Context(), protocol.SpaceValues, "")
		must(t, err)
		if len(all) != 2 || all["live"] == nil || all["live"].Deleted || all["missed"] == nil || !all["missed"].Deleted {
			t.Errorf("node %d lists %v; want the live key, and the tombstone of the missed one", i, all)
		}
	}
}
