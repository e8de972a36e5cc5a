// Package sorting sorts short lists of structs without enlarging the program.
//
// The compiler copies the sorting algorithms of package slices for every element type, at about 25 KiB each. These
// functions share the one copy in package sort, which is somewhat slower. Where the speed matters, and for
// numbers, strings and pointers, use package slices.
//
// The package keeps no state, and is safe for concurrent use.
package sorting

import (
	"iter"
	"slices"
	"sort"
)

// By is like [slices.SortFunc].
func By[S ~[]E, E any](list S, compare func(a, b E) int) {
	sort.Slice(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}

// StableBy is like [slices.SortStableFunc].
func StableBy[S ~[]E, E any](list S, compare func(a, b E) int) {
	sort.SliceStable(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}

// Collect is like [slices.SortedFunc].
func Collect[E any](values iter.Seq[E], compare func(a, b E) int) []E {
	list := slices.Collect(values)
	By(list, compare)
	return list
}

// CollectStable is like [slices.SortedStableFunc].
func CollectStable[E any](values iter.Seq[E], compare func(a, b E) int) []E {
	list := slices.Collect(values)
	StableBy(list, compare)
	return list
}
