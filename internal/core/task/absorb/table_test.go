package absorb

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestKeyTableAgreesWithMap counts keys of lengths around maxShort that differ only in their NULs, or
// in the bytes that follow them.
func TestKeyTableAgreesWithMap(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 4))
		room := rng.Int64N(200_000)
		table, want := newKeyTable[int](room), map[string]int{}
		for range 3000 {
			text := make([]byte, 2*maxShort)
			for range 2 {
				text[rng.IntN(len(text))] = "\x01a\xff"[rng.IntN(3)]
			}
			key := text[:rng.IntN(maxShort+4)]
			if rng.IntN(2) == 0 {
				key = slices.Clip(key)
			}
			count, known := table.find(key)
			_, wantKnown := want[string(key)]
			size := int64(len(key) + keyOverhead)
			if fits := wantKnown || size <= room; known != wantKnown || fits != (count != nil) {
				t.Fatalf("seed %d: %q has the value %v and known is %v, with %d bytes left", seed, key, count, known, room)
			}
			if count == nil {
				continue
			}
			if !known {
				room -= size
			}
			*count++
			want[string(key)]++
		}
		got := map[string]int{}
		for key, count := range table.all() {
			got[string(key)] += count
		}
		if !maps.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}
