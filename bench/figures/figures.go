// Package figures sums up what the trials of a benchmark measured, and asks what processes
// have used. Its functions keep nothing and may be called from any goroutine.
package figures

import "fmt"

// Median is the middle of sorted values, or 0.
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

// Percentile is the least of the sorted values that so many percent of them do
// not exceed, or 0.
func Percentile(sorted []float64, percent int) float64 {
	n := len(sorted)
	if n == 0 {
		return 0
	}
	rank := (n*percent + 99) / 100
	return sorted[min(max(rank, 1), n)-1]
}

// Spread prints the median of sorted values, and the range of several.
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
