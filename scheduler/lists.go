package scheduler

import (
	"maps"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// first returns the first n elements of list, or all of them if there are fewer.
func first[T any](n int, list []T) []T { return list[:min(n, len(list))] }

// among returns the elements of list that are in set, in their order.
func among[T comparable](list, set []T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !slices.Contains(set, x) })
}

// without returns the elements of list that are not in set, in their order.
func without[T comparable](list []T, set ...T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return slices.Contains(set, x) })
}

// appendNew appends those of the elements that list does not have yet.
func appendNew[T comparable](list []T, elements ...T) []T {
	for _, x := range elements {
		if !slices.Contains(list, x) {
			list = append(list, x)
		}
	}
	return list
}

// sortedKeys returns the tasks of a map in order, so that no decision depends on the map's order.
func sortedKeys[V any](m map[protocol.Key]V) []protocol.Key {
	return slices.SortedFunc(maps.Keys(m), protocol.Key.Compare)
}
