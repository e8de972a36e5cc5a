// Package stats summarizes measurements. Its functions are safe for concurrent use.
package stats

import "fmt"

// Median returns the median of sorted values, or 0 for an empty slice.
func Median(sorted []float64) float64 {
	n := len(sorted)
	switch {
	case n == 0:
		return 0
	case n%2 == 1:
		return sorted[n/2]
	}
	return (sorted[n/2-1] + sorted[n/2]) / 2
}

// Percentile returns the nearest-rank percentile of sorted values, or 0 for an empty slice.
func Percentile(sorted []float64, percent int) float64 {
	n := len(sorted)
	if n == 0 {
		return 0
	}
	rank := (n*percent + 99) / 100
	return sorted[min(max(rank, 1), n)-1]
}

// Spread formats the median of sorted values, followed by their range if they differ.
func Spread(sorted []float64, format string) string {
	if len(sorted) == 0 {
		return "-"
	}
	s := fmt.Sprintf(format, Median(sorted))
	if first, last := fmt.Sprintf(format, sorted[0]), fmt.Sprintf(format, sorted[len(sorted)-1]); first != last {
		s += " (" + first + "-" + last + ")"
	}
	return s
}
