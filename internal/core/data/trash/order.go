package trash

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// maxSkew is the difference between two clocks that the order of versions tolerates. A node ignores a difference of
// up to 30 seconds from most of its peers, so two nodes can be twice that far apart.
const maxSkew = time.Minute

// sortVersions sorts the items of one path, the latest first.
//
// An item has the time of the node that removed it. If a node with a fast clock overwrites a file and another node
// then removes the file, the older version has the later time. Each write is dated after the writes that it has seen,
// so items that left in quick succession are ordered by their writes. Items that left more than maxSkew apart are not:
// after a partition, a version can outlast one that was written later.
func sortVersions(items []*Item) {
	slices.SortStableFunc(items, func(a, b *Item) int {
		return cmp.Or(b.Removed.Compare(a.Removed), b.Info.ModTime.Compare(a.Info.ModTime))
	})
	for len(items) > 0 {
		n := 1
		for n < len(items) && inSuccession(items[n], items[n-1]) {
			n++
		}
		slices.SortStableFunc(items[:n], func(a, b *Item) int { return b.Written.Compare(a.Written) })
		items = items[n:]
	}
}

// inSuccession reports whether the times of their writes decide the order of two items.
func inSuccession(earlier, later *Item) bool {
	hasWrites := !earlier.Written.IsZero() && !later.Written.IsZero()
	return hasWrites && later.Removed.Sub(earlier.Removed) <= maxSkew
}

// latestOfEachPath returns the latest item of each path. The result is sorted by time, the latest first.
func latestOfEachPath(items []Item) (latest []Item) {
	byPath := map[string][]*Item{}
	for i, item := range items {
		byPath[item.Info.Path] = append(byPath[item.Info.Path], &items[i])
	}
	for _, versions := range byPath {
		sortVersions(versions)
		latest = append(latest, *versions[0])
	}
	slices.SortFunc(latest, func(a, b Item) int {
		return cmp.Or(b.Removed.Compare(a.Removed), strings.Compare(a.Info.Path, b.Info.Path))
	})
	return latest
}

// Sorted returns removals in order, the latest first. That is the order of their times, except that a removal
// follows the removals that have later versions of its paths.
func Sorted(removals []*Removal) []*Removal {
	removals = slices.Clone(removals)
	sortByTime(removals)
	later := successors(removals)

	var sorted []*Removal
	visited := map[*Removal]bool{}
	var add func(r *Removal)
	add = func(r *Removal) {
		if visited[r] {
			return
		}
		visited[r] = true // first, because two concurrent removals of a directory can succeed each other
		for _, next := range later[r] {
			add(next)
		}
		sorted = append(sorted, r)
	}
	for _, r := range removals {
		add(r)
	}
	return sorted
}

// sortByTime sorts removals by their times alone, the latest first.
func sortByTime(removals []*Removal) {
	slices.SortStableFunc(removals, func(a, b *Removal) int {
		return cmp.Or(b.At.Compare(a.At), strings.Compare(a.Path, b.Path))
	})
}

// successors maps each removal to the removals that have the next versions of its paths, sorted by time.
func successors(removals []*Removal) map[*Removal][]*Removal {
	byPath := map[string][]*Item{}
	owners := map[*Item]*Removal{}
	for _, r := range removals {
		for _, item := range latestOfEachPath(r.Items) {
			byPath[item.Info.Path] = append(byPath[item.Info.Path], &item)
			owners[&item] = r
		}
	}

	later := map[*Removal][]*Removal{}
	for _, versions := range byPath {
		sortVersions(versions)
		for i := 1; i < len(versions); i++ {
			r, next := owners[versions[i]], owners[versions[i-1]]
			later[r] = append(later[r], next)
		}
	}
	for _, next := range later {
		sortByTime(next)
	}
	return later
}
