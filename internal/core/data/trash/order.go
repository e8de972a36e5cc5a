package trash

import (
	"cmp"
	"slices"
	"sort"
	"strings"
	"time"
)

// maxSkew is how far apart the clocks of two nodes can be before one of them corrects its own.
const maxSkew = time.Minute

// supersedes reports whether an item is a later version of its path than another item is.
//
// An item has the time of the node that removed it. If a node with a fast clock overwrites a file and another node
// then removes the file, the older version has the later time. The times of the writes are in the right order, because
// each write has seen the previous one. They only count within maxSkew: after a partition, a version that was
// written earlier can outlast a later one.
func (i Item) supersedes(other Item) bool {
	isNewer := !other.Written.IsZero() && i.Written.After(other.Written)
	return isNewer && other.Removed.Sub(i.Removed) <= maxSkew
}

// Sorted returns removals in order, the latest first. That is the order of their times, except that a removal
// precedes those whose items it supersedes.
func Sorted(removals []*Removal) []*Removal {
	removals = slices.Clone(removals)
	sortByTime(removals)

	s := sorter{byPath: map[string][]part{}, visited: map[*Removal]bool{}}
	for _, r := range removals {
		for i := range r.Items {
			item := &r.Items[i]
			s.byPath[item.Info.Path] = append(s.byPath[item.Info.Path], part{item, r})
		}
	}
	for _, parts := range s.byPath {
		slices.SortStableFunc(parts, func(a, b part) int { return b.item.Removed.Compare(a.item.Removed) })
	}

	for _, r := range removals {
		s.add(r)
	}
	return s.sorted
}

// sortByTime sorts removals by their times alone, the latest first.
func sortByTime(removals []*Removal) {
	slices.SortStableFunc(removals, func(a, b *Removal) int {
		return cmp.Or(b.At.Compare(a.At), strings.Compare(a.Path, b.Path))
	})
}

// part is an item with its removal.
type part struct {
	item    *Item
	removal *Removal
}

// sorter is the state of a call of Sorted.
type sorter struct {
	byPath  map[string][]part // by the time of the item, the latest first
	visited map[*Removal]bool
	sorted  []*Removal
}

// add appends a removal, and before it those that supersede it although their times are not later.
func (s *sorter) add(r *Removal) {
	if s.visited[r] {
		return
	}
	s.visited[r] = true // first, because two concurrent removals of a directory can supersede each other

	for _, item := range r.Items {
		for _, other := range s.shortlyBefore(item) {
			if other.item.supersedes(item) {
				s.add(other.removal)
			}
		}
	}
	s.sorted = append(s.sorted, r)
}

// shortlyBefore returns the parts at an item's path that have the item's time, or one at most maxSkew earlier.
func (s *sorter) shortlyBefore(item Item) []part {
	parts := s.byPath[item.Info.Path]
	age := func(i int) time.Duration { return item.Removed.Sub(parts[i].item.Removed) }
	from := sort.Search(len(parts), func(i int) bool { return age(i) >= 0 })
	to := sort.Search(len(parts), func(i int) bool { return age(i) > maxSkew })
	return parts[from:to]
}

// latestOfEachPath returns one item of each path, the latest first.
func latestOfEachPath(items []Item) (latest []Item) {
	items = slices.Clone(items)
	slices.SortStableFunc(items, func(a, b Item) int {
		return cmp.Or(b.Removed.Compare(a.Removed), b.Info.ModTime.Compare(a.Info.ModTime))
	})

	positions := map[string]int{}
	for _, item := range items {
		i, seen := positions[item.Info.Path]
		switch {
		case !seen:
			positions[item.Info.Path] = len(latest)
			latest = append(latest, item)
		case item.supersedes(latest[i]):
			latest[i] = item
		}
	}
	return latest
}
