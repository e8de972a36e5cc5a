package trash

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

var epoch = time.Unix(1_800_000_000, 0)

func itemAt(second int, kind api.FileKind, name string) Item {
	removed := epoch.Add(time.Duration(second) * time.Second)
	return Item{Version: uint64(second), Removed: removed, Info: api.FileInfo{Path: name, Kind: kind, ModTime: epoch}}
}

func entryOf(i Item) *protocol.Entry { return &protocol.Entry{EntryName: i.Name(), Value: i.Encode()} }

func TestDecode(t *testing.T) {
	item := itemAt(1, api.KindLink, "/a/b")
	item.Root, item.Info.Target = "/a", "c"
	if got, ok := Decode(entryOf(item), epoch); !ok || !reflect.DeepEqual(got, item) {
		t.Errorf("got %+v, %v; want %+v", got, ok, item)
	}
	if _, ok := Decode(entryOf(item), item.Expires()); ok {
		t.Error("an expired item is valid")
	}

	for what, spoil := range map[string]func(*Item){
		"an unclean path":      func(i *Item) { i.Info.Path = "/a/../b" },
		"a root inside a name": func(i *Item) { i.Info.Path = "/ab" },
		"a negative size":      func(i *Item) { i.Info.Size = -1 },
		"a time far ahead":     func(i *Item) { i.Removed = epoch.Add(2 * KeepFor) },
		"a file without a CID": func(i *Item) { i.Info.Kind = api.KindFile },
	} {
		spoiled := item
		spoil(&spoiled)
		if _, ok := Decode(entryOf(spoiled), epoch); ok {
			t.Errorf("an item with %s is valid", what)
		}
	}
}

func TestRemovalFollowsOverwriteOfSameInstant(t *testing.T) {
	removed := itemAt(1, api.KindLink, "/a")
	overwritten := removed
	overwritten.Version, overwritten.Replaced = 2, true

	for _, items := range [][]Item{{overwritten, removed}, {removed, overwritten}} {
		removals := Select(Group(items), "/a", false)["/a"]
		for _, id := range []string{"", removals[0].ID()} {
			chosen := NewHistory(items, nil).Choose(Request{Path: "/a", Removals: removals, ID: id, Now: epoch})
			if len(chosen) != 1 || chosen[0].Replaced {
				t.Errorf("with the ID %q, a restore chooses %+v", id, chosen)
			}
		}
	}
}

// TestGroup removes a directory entry by entry, as rm does in a mount.
func TestGroup(t *testing.T) {
	removals := Group([]Item{
		itemAt(0, api.KindLink, "/d/long ago"),
		itemAt(1000, api.KindLink, "/d/a"),
		itemAt(1050, api.KindLink, "/d/sub/b"),
		itemAt(1100, api.KindFolder, "/d/sub"),
		itemAt(1101, api.KindLink, "/other"),
		itemAt(1102, api.KindFolder, "/d"),
	})
	describe := func(removals []*Removal) (all []string) {
		for _, r := range removals {
			all = append(all, fmt.Sprint(r.Path, " ", len(r.Items)))
		}
		return all
	}
	if got, want := describe(removals), []string{"/d 4", "/other 1", "/d/long ago 1"}; !slices.Equal(got, want) {
		t.Errorf("the removals are %q, want %q", got, want)
	}
	if got, want := describe(Select(removals, "/d/s*", false)["/d/sub"]), []string{"/d/sub 2"}; !slices.Equal(got, want) {
		t.Errorf("a pattern selects %q, want %q", got, want)
	}
}

// TestPartsOfARemoval has a file written and removed again between an interrupted removal and its repetition.
func TestPartsOfARemoval(t *testing.T) {
	items := []Item{
		itemAt(1, api.KindLink, "/d/a"), itemAt(1, api.KindLink, "/d/b"),
		itemAt(5, api.KindLink, "/d/a"),
		itemAt(9, api.KindFolder, "/d"),
		itemAt(12, api.KindLink, "/d/b"), // from a new directory
	}
	items[0].Root, items[1].Root, items[3].Root = "/d", "/d", "/d"

	var got []string
	for _, r := range Group(items) {
		for _, item := range r.Items {
			got = append(got, fmt.Sprint(r.At.Sub(epoch), " ", item.Info.Path, " ", item.Version))
		}
	}
	if want := []string{"12s /d/b 12", "9s /d 9", "9s /d/b 1", "5s /d/a 5", "1s /d/a 1"}; !slices.Equal(got, want) {
		t.Errorf("the removals have %q, want %q", got, want)
	}
}

// TestSelectAfterALongRemoval has a file overwritten and moved away while rm empties its directory.
func TestSelectAfterALongRemoval(t *testing.T) {
	items := []Item{itemAt(1, api.KindLink, "/d/a"), itemAt(3, api.KindLink, "/d/a"), itemAt(6, api.KindFolder, "/d")}
	items[1].Replaced = true

	if parts := Select(Group(items), "/d/a", false)["/d/a"]; len(parts) != 2 || !parts[0].IsOverwrite() {
		t.Errorf("the latest of %d parts is %+v, want the overwrite", len(parts), parts[0])
	}
}

// TestVersions saves a file every hour for three days.
func TestVersions(t *testing.T) {
	var v Versions
	var hours []int
	names := map[protocol.EntryName]int{}
	for hour := range 72 {
		item := itemAt(hour*3600, api.KindLink, "/plan")
		item.Replaced = true
		names[item.Name()] = hour
		hours = append(hours, hour)
		if surplus, found := v.Add(item, time.Hour); found {
			hours = slices.DeleteFunc(hours, func(h int) bool { return h == names[surplus] })
		}
	}
	if want := []int{0, 24, 48, 69, 70, 71}; !slices.Equal(hours, want) {
		t.Errorf("the versions of the hours %v stay, want %v", hours, want)
	}
}

func TestMarksAreNoItems(t *testing.T) {
	dir := itemAt(1, api.KindFolder, "/d")
	for _, mark := range []Mark{Left(dir), Returned(dir, epoch)} {
		e := &protocol.Entry{EntryName: mark.Name(), Value: mark.Encode()}
		_, isItem := Decode(e, epoch)
		if _, isMark := DecodeMark(e, epoch); isItem || !isMark || e.EntryName == dir.Name() {
			t.Errorf("%+v is an item: %v, and a mark: %v", mark, isItem, isMark)
		}
	}
	if _, isMark := DecodeMark(entryOf(dir), epoch); isMark {
		t.Error("an item is a mark")
	}
}

func TestChoose(t *testing.T) {
	within := func(second int, kind api.FileKind, name string) Item {
		item := itemAt(second, kind, name)
		item.Root = "/d"
		return item
	}
	removed := []Item{within(1, api.KindLink, "/d/a"), within(1, api.KindFolder, "/d")}
	removed[0].Version = 0
	backup := itemAt(1, api.KindLink, "/d/a~")
	backup.Backup = true
	overwritten := itemAt(2, api.KindLink, "/d/a")
	overwritten.Replaced = true
	for what, c := range map[string]struct {
		items  []Item
		marks  []Mark
		exists bool
		want   []string
	}{
		"an interrupted removal is repeated": {
			items: []Item{within(1, api.KindLink, "/d/a"), within(500, api.KindLink, "/d/b"), within(500, api.KindFolder, "/d")},
			want:  []string{"/d", "/d/a", "/d/b"},
		},
		"an interrupted removal has left the folder": {items: removed[:1], exists: true, want: []string{"/d/a"}},
		"the folder is removed twice":                {items: append(removed[:2:2], within(9, api.KindFolder, "/d")), want: []string{"/d"}},
		"a new folder of that name loses a file": {
			items: append(removed[:2:2], itemAt(9, api.KindLink, "/d/b")), exists: true, want: []string{"/d/b"},
		},
		"a restore has brought back a part": {
			items: removed, marks: []Mark{Returned(removed[1], epoch.Add(time.Minute))}, exists: true, want: []string{"/d", "/d/a"},
		},
		"a restore has brought back a part of an older folder": {
			items: append(removed[:2:2], itemAt(5, api.KindLink, "/d/b"), within(9, api.KindFolder, "/d")),
			marks: []Mark{Returned(removed[1], epoch.Add(time.Minute))}, exists: true, want: []string{"/d", "/d/a"},
		},
		"the folder was removed just after a save": {
			items: []Item{backup, itemAt(2, api.KindLink, "/d/a"), itemAt(3, api.KindFolder, "/d")}, want: []string{"/d", "/d/a"},
		},
		"an overwrite is dated after the removal": {items: append(removed[:2:2], overwritten), want: []string{"/d", "/d/a"}},
		"an overwrite is dated between the parts of a removal": {
			items: []Item{removed[0], overwritten, within(3, api.KindFolder, "/d")}, want: []string{"/d", "/d/a"},
		},
		"the folder stays": {
			items:  []Item{itemAt(1, api.KindLink, "/d/a"), itemAt(2, api.KindLink, "/d/b"), itemAt(3, api.KindLink, "/d/a")},
			exists: true, want: []string{"/d/a", "/d/b"},
		},
	} {
		q := Request{Path: "/d", Removals: Select(Group(c.items), "/d", false)["/d"], Dirs: map[string]bool{"/d": c.exists}, Now: epoch}
		var got []string
		for _, item := range NewHistory(c.items, c.marks).Choose(q) {
			got = append(got, item.Info.Path)
		}
		if slices.Sort(got); !slices.Equal(got, c.want) {
			t.Errorf("%s: a restore brings back %q, want %q", what, got, c.want)
		}
	}
}
