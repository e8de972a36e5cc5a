// Package spelling suggests corrections for misspelled words.
//
// Its functions are safe for concurrent use.
package spelling

import "strings"

// Nearest returns the known word that is most like word. It prefers one that contains word or is
// contained in it, and otherwise the smallest Distance. It returns "" if known is empty.
func Nearest(word string, known []string) string {
	word = strings.ToLower(word)
	best, least := "", 0
	for _, k := range known {
		d := Distance(word, k)
		if word != "" && (strings.Contains(k, word) || strings.Contains(word, k)) {
			d -= maxDistance
		}
		if best == "" || d < least {
			best, least = k, d
		}
	}
	return best
}

// maxDistance is the longest word that Distance compares, and its result for longer words.
const maxDistance = 64

// Distance returns the number of insertions, deletions, substitutions and adjacent transpositions
// that turn a into b.
func Distance(a, b string) int {
	if len(a) > maxDistance || len(b) > maxDistance {
		return maxDistance
	}
	var before, last []int
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		before, last, row = last, row, make([]int, len(b)+1)
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i < 2 || j < 2 {
				continue
			}
			if swapped := a[i-1] == b[j-2] && a[i-2] == b[j-1]; swapped {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
	}
	return row[len(b)]
}
