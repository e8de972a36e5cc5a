// Package merge decides which version of a file counts when two sides have worked from one base. A side that has
// changed a path beats one that has not. If both have, that is a conflict, which the caller must name.
//
// It is the rule for a script's dependencies, for the checkpoint of a retry, and for the files that come back. The
// callers differ only in how they identify versions, and in the side to which a conflict goes.
//
// Its functions are pure.
package merge

import (
	"iter"
	"maps"
	"path"
	"slices"
)

// Outcome says whose version of a path counts.
type Outcome int

// The outcomes. Ours and Theirs also name the two sides.
const (
	Same Outcome = iota // the sides agree
	Ours
	Theirs
	Conflict
)

// Path relates two versions of one path to their base, and to each other.
type Path struct {
	OursChanged, TheirsChanged bool
	Equal                      bool
}

// Outcome applies the rule.
func (p Path) Outcome() Outcome {
	switch {
	case p.Equal:
		return Same
	case !p.OursChanged:
		return Theirs
	case !p.TheirsChanged:
		return Ours
	}
	return Conflict
}

// Version identifies a file or a link, with whatever a caller counts as a change: its kind, content and mode. The
// empty Version means that the path is absent, so a removal is a change like any other.
type Version string

// Listing has the files and links of a tree, by their clean, relative, slash-separated paths. Directories are implied,
// so no path of a side is below another. No Version is empty.
type Listing map[string]Version

// Merge returns the listing with the changes of both sides, and the sorted paths of the conflicts. Those go to the
// winner, which is Ours or Theirs.
//
// It is also a conflict if one side has a file where the other has changed something below that path.
func Merge(base, ours, theirs Listing, winner Outcome) (merged Listing, conflicts []string) {
	preferred := theirs
	if winner == Ours {
		preferred = ours
	}

	merged = Listing{}
	for _, name := range names(ours, theirs) {
		p := Path{OursChanged: ours[name] != base[name], TheirsChanged: theirs[name] != base[name], Equal: ours[name] == theirs[name]}
		side := theirs
		switch p.Outcome() {
		case Ours:
			side = ours
		case Conflict:
			side = preferred
			conflicts = append(conflicts, name)
		}
		if version, exists := side[name]; exists {
			merged[name] = version
		}
	}

	conflicts = append(conflicts, separate(merged, preferred)...)
	slices.Sort(conflicts)
	return merged, slices.Compact(conflicts)
}

// separate removes entries until no path is below another, and returns the upper paths. Of each such pair, one entry
// comes from either side, and the preferred side's stays.
func separate(merged, preferred Listing) (uppers []string) {
	for _, name := range names(merged) {
		for dir := range Parents(name) {
			if merged[dir] == "" {
				continue
			}
			uppers = append(uppers, dir)
			if preferred[dir] == "" {
				delete(merged, dir)
			} else {
				delete(merged, name)
			}
		}
	}
	return uppers
}

// Covers reports whether a path or one of its parents is in the listing. No directory can then have that path.
func (l Listing) Covers(name string) bool {
	for dir := range Parents(name) {
		if l[dir] != "" {
			return true
		}
	}
	return l[name] != ""
}

// Parents yields the directories above a path, the nearest first.
func Parents(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for dir := path.Dir(name); dir != "." && dir != "/"; dir = path.Dir(dir) {
			if !yield(dir) {
				return
			}
		}
	}
}

// names returns the sorted paths of some listings.
func names(listings ...Listing) (all []string) {
	for _, l := range listings {
		all = slices.AppendSeq(all, maps.Keys(l))
	}
	slices.Sort(all)
	return slices.Compact(all)
}
