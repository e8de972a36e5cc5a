package ops

import (
	"testing"

	"pgregory.net/rapid"
)

// TestKeyTableAgreesWithAMap draws keys from two bytes, so that many differ in one place or only in
// their length.
func TestKeyTableAgreesWithAMap(t *testing.T) {
	keys := rapid.SliceOfN(rapid.SliceOfN(rapid.ByteRange(0, 1), 0, shortKey+3), 200, 400)
	rapid.Check(t, func(t *rapid.T) {
		table, want := newKeyTable(1<<20), map[string]int{}
		for _, key := range keys.Draw(t, "keys") {
			number, seen := want[string(key)]
			if !seen {
				number = len(want)
				want[string(key)] = number
			}
			if got, known := table.find(key); got != number || known != seen || string(table.key(got)) != string(key) {
				t.Fatalf("find(%q) = %d, %v; want %d, %v", key, got, known, number, seen)
			}
		}
	})
}
