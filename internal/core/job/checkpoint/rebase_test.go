package checkpoint

import (
	"maps"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

func TestRebase(t *testing.T) {
	link := func(target string) fileset.Entry { return fileset.Entry{File: shellcmd.File{Link: target}} }
	fixed := VersionOf(link("fixed"))
	inputs := merge.Listing{"both": fixed, "equal": fixed, "removed": fixed, "untouched": fixed, "ranked": fixed, "dir": fixed}
	for winner, want := range map[merge.Outcome][]string{
		merge.Ours:   {"equal", "state", "gone"},
		merge.Theirs: {"both", "dir/f", "equal", "state", "ranked", "gone", "removed"},
	} {
		c := contents{
			common: tree{"both": link("a"), "equal": link("fixed"), "state": link("b"), "dir/f": link("c")},
			own:    map[int]tree{1: {"ranked": link("fixed")}},
		}
		c.removed = []string{"gone", "removed"}

		conflicts, _ := c.rebase(inputs, winner)
		got := slices.Concat(slices.Sorted(maps.Keys(c.common)), slices.Sorted(maps.Keys(c.own[1])), c.removed)
		if !slices.Equal(got, want) || !slices.Equal(conflicts, []string{"both", "dir", "ranked", "removed"}) {
			t.Errorf("winner %d: the checkpoint has %q, want %q; the conflicts are %q", winner, got, want, conflicts)
		}
	}
}

func TestRebaseOnRemovals(t *testing.T) {
	c := contents{common: tree{"changed": {File: shellcmd.File{Link: "a"}}}}
	c.removed = []string{"gone"}

	conflicts, _ := c.rebase(merge.Listing{"changed": Removed, "gone": Removed, "untouched": Removed}, merge.Theirs)
	if !slices.Equal(conflicts, []string{"changed"}) {
		t.Errorf("the conflicts are %q, want only the file that the checkpoint has changed", conflicts)
	}
}
