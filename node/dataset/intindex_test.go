package dataset

import (
	"math/rand/v2"
	"testing"
)

func TestIntIndexMatchesAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	index := newIntIndex[int64]()
	for _, stride := range []int64{1, -1, 16, 17, 1 << 40} {
		want := map[int64]int{}
		for range 20_000 {
			key := stride * rng.Int64N(5000)
			got, known := index.number(key)
			if number, seen := want[key]; known != seen || known && got != number {
				t.Fatalf("key %d: got %d, %t; want %d, %t", key, got, known, number, seen)
			}
			if !known {
				index.put(key, len(want))
				want[key] = len(want)
			}
		}
		index.clear()
	}
}
