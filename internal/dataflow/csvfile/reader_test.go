package csvfile

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestAppendSplitMatchesBytesSplit(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		separator := byte(rng.IntN(256))
		near := []byte{separator, separator ^ 1, separator ^ 0x80, separator + 1, 0, 0xff}
		line := make([]byte, rng.IntN(40))
		for i := range line {
			line[i] = near[rng.IntN(len(near))]
		}
		if got, want := appendSplit(nil, line, separator), bytes.Split(line, []byte{separator}); !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("%q at %q: got %q, want %q", line, separator, got, want)
		}
	}
}
