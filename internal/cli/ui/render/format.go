package render

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/base/quantity"
)

// Duration formats a duration with about three significant digits.
func Duration(d time.Duration) string {
	switch {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Minute:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// ago formats an age in its largest unit.
func ago(d time.Duration) string {
	const day = 24 * time.Hour
	for _, unit := range []struct {
		of   time.Duration
		name string
	}{{day, "day"}, {time.Hour, "hour"}, {time.Minute, "minute"}} {
		if d >= unit.of {
			return quantity.Count(int(d/unit.of), unit.name) + " ago"
		}
	}
	return quantity.Count(int(max(0, d)/time.Second), "second") + " ago"
}

// Time formats t in local time, or returns "-" if it is unset.
func Time(t *time.Time) string {
	if t == nil || t.IsZero() {
		return "-"
	}
	return t.Local().Format(time.DateTime)
}

// Copies formats a number of copies.
func Copies(n int) string { return quantity.CountAs(n, "copy", "copies") }

// Roots formats a number of stored roots.
func Roots(n int) string { return quantity.CountAs(n, "file or result", "files and results") }

// Join is like strings.Join, for any type of string.
func Join[T ~string](words []T, separator string) string {
	return strings.Join(Map(words, func(w T) string { return string(w) }), separator)
}

// Map formats each element of a list.
func Map[T any](list []T, format func(T) string) []string {
	texts := make([]string, len(list))
	for i, v := range list {
		texts[i] = format(v)
	}
	return texts
}

// List joins texts, which are the first of total items, and says how many are left out.
func List(texts []string, total int) string {
	if more := total - len(texts); more > 0 {
		texts = append(slices.Clip(texts), fmt.Sprintf("and %d more", more))
	}
	return strings.Join(texts, ", ")
}

// ByCount returns the keys of counts, with the highest count first.
func ByCount[K ~string, N int | int64](counts map[K]N) []K {
	return slices.SortedFunc(maps.Keys(counts), func(a, b K) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) })
}
