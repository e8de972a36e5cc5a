package merge

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

var (
	anyPath    = rapid.SampledFrom([]string{"a", "b", "a/a", "a/b", "a/b/c", "b/a", "c"})
	anyVersion = rapid.SampledFrom([]Version{"text 1", "text 2", "executable text 1", "link to a", "link to c"})
)

func overlap(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
}

// put writes a path in place of whatever is in its way, as a change of kind does.
func put(l Listing, name string, version Version) {
	maps.DeleteFunc(l, func(other string, _ Version) bool { return overlap(name, other) })
	l[name] = version
}

// change returns a listing after some writes, removals and renames.
func change(t *rapid.T, base Listing) Listing {
	l := maps.Clone(base)
	for range rapid.IntRange(0, 4).Draw(t, "steps") {
		name := anyPath.Draw(t, "path")
		version := l[name]
		switch rapid.SampledFrom([]string{"write", "write", "remove", "rename"}).Draw(t, "step") {
		case "write":
			put(l, name, anyVersion.Draw(t, "version"))
		case "remove":
			delete(l, name)
		case "rename":
			delete(l, name)
			if version != "" {
				put(l, anyPath.Draw(t, "to"), version)
			}
		}
	}
	return l
}

func changedPaths(base, side Listing) []string {
	return slices.DeleteFunc(names(base, side), func(name string) bool { return base[name] == side[name] })
}

func TestMergeKeepsItsPromises(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		base := change(t, Listing{})
		ours, theirs := change(t, base), change(t, base)
		merged, conflicts := Merge(base, ours, theirs, Ours)

		for name, version := range merged {
			if version != ours[name] && version != theirs[name] {
				t.Errorf("%s is %q, which neither side has", name, version)
			}
			for dir := range Parents(name) {
				if merged[dir] != "" {
					t.Errorf("%s is below the file %s", name, dir)
				}
			}
		}
		for _, name := range changedPaths(base, ours) {
			if ours[name] != "" && merged[name] != ours[name] {
				t.Errorf("the winner's %s is lost", name)
			}
		}
		for _, side := range []Listing{ours, theirs} {
			for _, name := range changedPaths(base, side) {
				isNamed := slices.ContainsFunc(conflicts, func(c string) bool { return overlap(c, name) })
				if merged[name] != side[name] && !isNamed {
					t.Errorf("the change of %s is lost without a conflict", name)
				}
			}
			for _, c := range conflicts {
				if !slices.ContainsFunc(changedPaths(base, side), func(name string) bool { return overlap(c, name) }) {
					t.Errorf("%s is a conflict, but a side has not changed it", c)
				}
			}
		}

		mirrored, mirroredConflicts := Merge(base, theirs, ours, Theirs)
		if !maps.Equal(merged, mirrored) || !slices.Equal(conflicts, mirroredConflicts) {
			t.Errorf("got %v and %v, but with the sides exchanged %v and %v", merged, conflicts, mirrored, mirroredConflicts)
		}
	})
}

func TestOneSideAloneHasNoConflict(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		base := change(t, Listing{})
		ours := change(t, base)
		for _, theirs := range []Listing{base, ours} {
			if merged, conflicts := Merge(base, ours, theirs, Theirs); !maps.Equal(merged, ours) || conflicts != nil {
				t.Errorf("got %v and %v, want %v", merged, conflicts, ours)
			}
		}
	})
}
