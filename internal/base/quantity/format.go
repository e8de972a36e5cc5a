package quantity

import (
	"fmt"
	"strconv"
)

// FormatBytes formats a size in binary units, rounded to one decimal.
func FormatBytes(n int64) string {
	const units = "KMGTPE"
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	value, unit := float64(n), -1
	for value >= 1024 && unit < len(units)-1 {
		value /= 1024
		unit++
	}
	return fmt.Sprintf("%.1f %ciB", value, units[unit])
}

// ExactBytes formats a size so that it parses to the same value, in the largest unit that leaves no
// fraction.
func ExactBytes(n int64) string {
	const units = "KMGT"
	unit := -1
	for n >= 1024 && n%1024 == 0 && unit < len(units)-1 {
		n /= 1024
		unit++
	}
	if unit < 0 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%d%ciB", n, units[unit])
}
