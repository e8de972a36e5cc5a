package trash

import (
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/api"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// choose returns the versions that a restore of a missing path brings back.
func choose(items []Item, name string) map[string]uint64 {
	q := Request{Path: name, Removals: Select(Group(items), name, false)[name], Now: epoch}
	versions := map[string]uint64{}
	for _, item := range NewHistory(items, nil).Choose(q) {
		versions[item.Info.Path] = item.Version
	}
	return versions
}

// TestLatestVersionUnderSkew has nodes with different clocks write and remove the entries of one directory.
func TestLatestVersionUnderSkew(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var items []Item
		present := map[string]Item{}
		written := map[string]time.Time{} // as in the namespace, this outlasts a removal
		lost := map[string]uint64{}       // the version that each path has lost last
		var now time.Time
		var versions uint64

		lose := func(name, root string, replaced bool) {
			if item, found := present[name]; found {
				item.Removed, item.Root, item.Replaced = now, root, replaced
				items = append(items, item)
				lost[name] = item.Version
				delete(present, name)
			}
		}
		write := func(name string, kind api.FileKind) {
			lose(name, "", true)
			versions++
			written[name] = slices.MaxFunc([]time.Time{now, written[name].Add(time.Microsecond)}, time.Time.Compare)
			present[name] = Item{Version: versions, Written: written[name], Info: api.FileInfo{Path: name, Kind: kind}}
		}

		names := []string{"/d/a", "/d/b", "/d/c"}
		skews := rapid.SampledFrom([]time.Duration{0, 2500 * time.Millisecond, maxSkew - time.Millisecond})
		for step := range 20 {
			now = epoch.Add(time.Duration(step)*time.Second + skews.Draw(t, "skew"))
			_, hasDir := present["/d"]
			switch op := rapid.SampledFrom([]string{"write", "write", "write", "rm", "rm -r"}).Draw(t, "operation"); {
			case !hasDir:
				write("/d", api.KindFolder)
			case op == "write":
				write(rapid.SampledFrom(names).Draw(t, "name"), api.KindLink)
			case op == "rm":
				lose(rapid.SampledFrom(names).Draw(t, "name"), "", false)
			default:
				want := map[string]uint64{}
				for _, name := range slices.Sorted(maps.Keys(present)) {
					want[name] = present[name].Version
					lose(name, "/d", false)
				}
				// Only clocks order the losses of different paths, so a file that was lost earlier may come back too.
				got := choose(items, "/d")
				maps.DeleteFunc(got, func(name string, _ uint64) bool { return want[name] == 0 })
				if !maps.Equal(got, want) {
					t.Fatalf("a restore of /d brings back %v, want %v", got, want)
				}
			}
		}

		for _, name := range names {
			if want, found := lost[name]; found && choose(items, name)[name] != want {
				t.Fatalf("a restore brings back %v, want version %d", choose(items, name), want)
			}
		}
	})
}

// TestVersionThatOutlastsALaterOne has two versions from the two sides of a partition.
func TestVersionThatOutlastsALaterOne(t *testing.T) {
	brief, lasting := itemAt(2, api.KindLink, "/a"), itemAt(3600, api.KindLink, "/a")
	lasting.Written, brief.Written = epoch, epoch.Add(time.Second)

	if got := choose([]Item{brief, lasting}, "/a"); got["/a"] != lasting.Version {
		t.Errorf("a restore brings back %v, want version %d", got, lasting.Version)
	}
}
