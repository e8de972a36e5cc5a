package stream_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/base/stream"
)

func TestWriteBehindKeepsTheOrder(t *testing.T) {
	for seed := range byte(100) {
		source := rand.NewChaCha8([32]byte{seed})
		rng := rand.New(source)
		want := make([]byte, rng.IntN(2000))
		source.Read(want)
		var got bytes.Buffer
		w := stream.NewWriteBehind(&got, 1+rng.IntN(100))
		for piece := range slices.Chunk(slices.Clone(want), 1+rng.IntN(300)) {
			if n, err := w.Write(piece); n != len(piece) || err != nil {
				t.Fatalf("seed %d: wrote %d of %d bytes: %v", seed, n, len(piece), err)
			}
			clear(piece) // the writer must not retain it
		}
		if err := w.Flush(); err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Fatalf("seed %d: got %d bytes that differ from the %d written: %v", seed, got.Len(), len(want), err)
		}
	}
}

func TestWriteBehindReportsAnErrorWithTheNextBuffer(t *testing.T) {
	errFull := errors.New("full")
	for size, want := range map[int]error{3: nil, 4: nil, 7: nil, 8: errFull, 20: errFull} {
		writes := 0
		w := stream.NewWriteBehind(stream.Sink(func([]byte) error {
			writes++
			return errFull
		}), 4)
		if _, err := w.Write(make([]byte, size)); !errors.Is(err, want) {
			t.Errorf("writing %d bytes: got %v, want %v", size, err, want)
		}
		if err := w.Flush(); !errors.Is(err, errFull) || writes != 1 {
			t.Errorf("flushing %d bytes: got %v after %d writes", size, err, writes)
		}
	}
}
