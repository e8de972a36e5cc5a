// Package lists treats short slices as ordered sets, so that no decision depends on the order of a map. It has no state.
package lists

import "slices"

// First returns the first n elements of list, or all of them if there are fewer.
func First[T any](n int, list []T) []T { return list[:min(n, len(list))] }

// Among returns the elements of list that are in set, in their order.
func Among[T comparable](list, set []T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !slices.Contains(set, x) })
}

// Without returns the elements of list that are not in set, in their order.
func Without[T comparable](list []T, set ...T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return slices.Contains(set, x) })
}

// AppendNew appends those of the elements that list does not have yet.
func AppendNew[T comparable](list []T, elements ...T) []T {
	for _, x := range elements {
		if !slices.Contains(list, x) {
			list = append(list, x)
		}
	}
	return list
}

// TrueFirst compares two booleans, so that true sorts before false.
func TrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// Rotate returns a new list that begins at index n modulo the length, and wraps around.
func Rotate[T any](list []T, n int) []T {
	if len(list) == 0 {
		return nil
	}
	n %= len(list)
	return slices.Concat(list[n:], list[:n])
}
