package trash

import (
	"cmp"
	"path"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
)

// maxPause is the longest pause between two steps of one action, such as the removal of a directory whose entries are
// removed one by one, or a save by way of another name.
const maxPause = time.Minute

// Removal is what one action took out of the tree: a file, or a directory with its contents.
type Removal struct {
	Path  string
	At    time.Time // when it ended
	Items []Item

	began time.Time
	taken bool // it is a part of its directory's removal
}

// ID identifies the removal among those of its path.
func (r *Removal) ID() string { return strconv.FormatInt(r.At.UnixMicro(), 36) }

// IsOverwrite reports whether the removal is that of a file that was overwritten.
func (r *Removal) IsOverwrite() bool { return r.Items[0].Replaced }

// Group returns the removals that some items belong to, the latest first.
//
// The items of a recursive removal say so. A program such as rm in a mount removes each entry by itself, and then the
// empty directory. That directory takes in the series of removals from it that has led up to its own.
func Group(items []Item) []*Removal {
	all := groupRecursive(items)
	slices.SortFunc(all, func(a, b *Removal) int {
		return cmp.Or(b.At.Compare(a.At), strings.Compare(a.Path, b.Path), latestFirst(a.Items[0], b.Items[0]))
	})
	all = joinParts(all)

	x := index{byParent: map[string][]*Removal{}, byPath: map[string][]*Removal{}}
	for _, r := range all {
		if !r.IsOverwrite() {
			x.byParent[path.Dir(r.Path)] = append(x.byParent[path.Dir(r.Path)], r)
			x.byPath[r.Path] = append(x.byPath[r.Path], r)
		}
	}
	for _, r := range all {
		if !r.taken {
			x.complete(r)
		}
	}
	return slices.DeleteFunc(all, func(r *Removal) bool { return r.taken })
}

// groupRecursive returns a removal for each recursive one, and for each other item.
func groupRecursive(items []Item) (all []*Removal) {
	recursive := map[string]*Removal{}
	for _, item := range items {
		r := &Removal{Path: cmp.Or(item.Root, item.Info.Path), At: item.Removed, began: item.Removed}
		if key := r.ID() + r.Path; item.Root == "" {
			all = append(all, r)
		} else if recursive[key] != nil {
			r = recursive[key]
		} else {
			recursive[key] = r
			all = append(all, r)
		}
		r.Items = append(r.Items, item)
	}
	return all
}

// joinParts adds each recursive removal that has not reached its directory to the next one of that path. Such a part
// results from an interruption, or from a change during the removal. The removals must be in order, the latest first.
//
// An item stays behind if its path was removed again in between. It would otherwise pass for the later version.
func joinParts(all []*Removal) (joined []*Removal) {
	next := map[string]*Removal{}       // the next recursive removal of each directory
	nextOfPath := map[string]*Removal{} // the next removal of each path
	for _, r := range all {
		isRecursive := r.Items[0].Root != ""
		if later := next[r.Path]; isRecursive && later != nil && !r.has(r.Path) {
			later.absorb(r, nextOfPath)
		} else if isRecursive {
			next[r.Path] = r
		}

		for _, item := range r.Items {
			if !item.Replaced {
				nextOfPath[item.Info.Path] = r
			}
		}
		if len(r.Items) > 0 {
			joined = append(joined, r)
		}
	}
	return joined
}

// absorb moves the items of an earlier part to r, except those whose paths were removed again before r.
func (r *Removal) absorb(part *Removal, nextOfPath map[string]*Removal) {
	var superseded []Item
	for _, item := range part.Items {
		if again := nextOfPath[item.Info.Path]; again != nil && again.At.Before(r.At) {
			superseded = append(superseded, item)
			continue
		}
		r.Items = append(r.Items, item)
		nextOfPath[item.Info.Path] = r
	}
	part.Items = superseded
}

func (r *Removal) has(name string) bool {
	return slices.ContainsFunc(r.Items, func(i Item) bool { return i.Info.Path == name })
}

// index lists removals, the latest first.
type index struct {
	byParent, byPath map[string][]*Removal
}

// before returns the removals in a list of the index that ended before a time.
func before(list []*Removal, t time.Time) []*Removal {
	return list[sort.Search(len(list), func(i int) bool { return list[i].At.Before(t) }):]
}

// complete adds to the removal of an empty directory those that have emptied it.
func (x index) complete(dir *Removal) {
	if first := dir.Items[0]; first.Root != "" || first.Info.Kind != api.KindFolder {
		return
	}
	var created time.Time // at the earliest
	if earlier := before(x.byPath[dir.Path], dir.At); len(earlier) > 0 {
		created = earlier[0].At
	}

	has := map[string]bool{}
	for _, entry := range before(x.byParent[dir.Path], dir.At.Add(time.Microsecond)) {
		if dir.began.Sub(entry.At) > maxPause || !entry.At.After(created) {
			break
		}
		if entry.taken || has[entry.Path] {
			continue
		}
		x.complete(entry)
		has[entry.Path] = true
		entry.taken = true
		dir.Items = append(dir.Items, entry.Items...)
		if entry.began.Before(dir.began) {
			dir.began = entry.began
		}
	}
}

// Select returns the parts of some removals that are at or below a clean path, the latest first. If no part
// matches, the path is a path.Match pattern. The result has a list for each path that the pattern matches.
//
// A caller that erases or replaces files is destructive. Brackets then count only beside * or ?.
func Select(all []*Removal, pattern string, destructive bool) map[string][]*Removal {
	literal := func(name string) (string, bool) { return pattern, IsWithin(name, pattern) }
	if found := selectBy(all, literal); len(found) > 0 {
		return found
	}
	if destructive {
		pattern = namespace.EscapeBrackets(pattern)
	}
	depth := strings.Count(pattern, "/")
	return selectBy(all, func(name string) (string, bool) {
		for range strings.Count(name, "/") - depth {
			name = path.Dir(name)
		}
		matches, _ := path.Match(pattern, name) // a malformed pattern matches nothing
		return name, matches
	})
}

// selectBy divides removals among the paths that match returns for their items.
func selectBy(all []*Removal, match func(name string) (top string, ok bool)) map[string][]*Removal {
	found := map[string][]*Removal{}
	for _, r := range all {
		parts := map[string]*Removal{}
		for _, item := range r.Items {
			top, ok := match(item.Info.Path)
			if !ok {
				continue
			}
			if parts[top] == nil {
				parts[top] = &Removal{Path: r.Path, At: r.At}
				if IsWithin(top, r.Path) {
					parts[top].Path = top
				}
				found[top] = append(found[top], parts[top])
			}
			parts[top].Items = append(parts[top].Items, item)
		}
	}
	for _, parts := range found {
		Sort(parts)
	}
	return found
}

// Sort sorts the parts that Select returns by their own last items, the latest first. A part has the time of its
// whole removal, which may have ended after another loss at the part's path.
func Sort(parts []*Removal) {
	last := map[*Removal]time.Time{}
	for _, part := range parts {
		last[part] = slices.MinFunc(part.Items, latestFirst).Removed
	}
	slices.SortStableFunc(parts, func(a, b *Removal) int {
		return cmp.Or(last[b].Compare(last[a]), strings.Compare(a.Path, b.Path))
	})
}
