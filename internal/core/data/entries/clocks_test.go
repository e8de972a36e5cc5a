package entries

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// TestRestamp checks that a node corrects its own stamps from the future only if the originals cannot
// return, and that the values survive either way.
func TestRestamp(t *testing.T) {
	for name, c := range map[string]struct {
		prepare   func(t *testing.T, writer, other *Entries, region *fixedRegion)
		restamped bool
	}{
		"no other node has them": {func(*testing.T, *Entries, *Entries, *fixedRegion) {}, true},
		"a member is offline": {func(_ *testing.T, _, _ *Entries, region *fixedRegion) {
			region.alive = region.alive[:2]
		}, false},
		"another node has them": {func(t *testing.T, writer, other *Entries, _ *fixedRegion) {
			must(t, eachVersion(writer.store, func(v protocol.Version) error {
				signed, entry, err := writer.store.Get(v.Name)
				must(t, err)
				_, err = other.local.mergeAll([]storage.Merging{{Signed: signed, Entry: entry}}, false)
				return err
			}))
		}, false},
		"the writer's clock is slow": {func(_ *testing.T, writer, _ *Entries, _ *fixedRegion) {
			writer.cfg.Clock = func() time.Time { return time.Now().Add(-time.Hour) }
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			nodes, region := newRegion(t, 3)
			writer, other := nodes[0], nodes[1]
			future := protocol.Stamp{At: time.Now().Add(2 * time.Hour).UnixMicro(), By: writer.cfg.ID}
			earlier := protocol.Stamp{At: future.At - 1, By: future.By}
			value, path := &protocol.Entry{EntryName: key("k"), Value: []byte("new"), Stamp: future, Saw: []protocol.Stamp{earlier}}, file("/f", 1, future.By)
			path.Stamp = future
			store(t, writer, value, path)
			// The other node's clock is a little ahead.
			store(t, other, &protocol.Entry{EntryName: key("k"), Value: []byte("old"), Stamp: protocol.Stamp{At: time.Now().Add(futureAfter / 2).UnixMicro()}})
			c.prepare(t, writer, other, region)

			writer.antiEntropy.round(t.Context())
			for i, e := range nodes[:2] {
				if names, _ := e.Future(); names == 0 != c.restamped {
					t.Errorf("node %d has %d names in the future", i, names)
				}
				if _, got, err := e.store.Get(value.EntryName); err != nil || string(got.Value) != "new" {
					t.Errorf("node %d has the key %+v, %v", i, got, err)
				}
				if _, got, err := e.store.Get(path.EntryName); err != nil || !slices.Equal(got.FileState().Versions, path.File.Versions) {
					t.Errorf("node %d has the path %+v, %v", i, got, err)
				}
			}
			mine, _ := writer.store.Sum(value.Bucket())
			if theirs, _ := other.store.Sum(value.Bucket()); mine != theirs {
				t.Error("the checksums of the replicas differ")
			}
		})
	}
}

func TestFollowerContinuesAfterRestamp(t *testing.T) {
	nodes, _ := newRegion(t, 1)
	var got []string
	f := &follower{e: nodes[0], seen: map[string]protocol.Stamp{}, each: func(e *protocol.Entry) error {
		got = append(got, string(e.Value))
		return nil
	}}
	now := time.Now()
	for _, write := range []struct {
		value string
		ahead time.Duration
	}{{"original", time.Hour}, {"stale", -time.Hour}, {"restamped", 0}, {"next", time.Second}} {
		f.deliver(&protocol.Entry{EntryName: key("k"), Value: []byte(write.value), Stamp: protocol.Stamp{At: now.Add(write.ahead).UnixMicro()}})
	}
	if want := []string{"original", "restamped", "next"}; !slices.Equal(got, want) {
		t.Errorf("delivered %q, want %q", got, want)
	}
}
