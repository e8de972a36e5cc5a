package quantity

import "strconv"

// Count formats a number with a noun, which it pluralizes with "s".
func Count(n int, one string) string { return CountAs(n, one, one+"s") }

// CountAs is like Count, for words whose plural is not formed with "s".
func CountAs(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.Itoa(n) + " " + many
}
