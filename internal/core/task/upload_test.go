package task_test

import (
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

func TestUploadHasTheCIDOfAStoredFile(t *testing.T) {
	const chunk = storage.ChunkSize
	source := rand.NewChaCha8([32]byte{})
	rng := rand.New(source)
	for _, size := range []int{0, protocol.MaxInline, protocol.MaxInline + 1, chunk / 4, chunk, chunk + 1, 2 * chunk, 5*chunk - 1} {
		data := make([]byte, size)
		_, _ = source.Read(data)
		store := newBlocks()
		root, got, err := task.Upload(t.Context(), store, func(up io.Writer) {
			for piece := range slices.Chunk(data, 1+rng.IntN(size+1)) {
				if _, err := up.Write(piece); err != nil {
					t.Fatal(err)
				}
			}
		})
		if want := newBlocks().add(t, string(data)); err != nil || root != want || got != int64(size) {
			t.Fatalf("%d bytes: got %s of %d bytes, %v; want %s", size, root, got, err, want)
		}
		if size > protocol.MaxInline && store.read(t, root) != string(data) {
			t.Errorf("%d bytes: the stored content differs", size)
		}
	}
}

func TestUploadReportsAFullStore(t *testing.T) {
	for _, size := range []int{protocol.MaxInline + 1, 5 * storage.ChunkSize} {
		store := newBlocks()
		store.full = true
		_, _, err := task.Upload(t.Context(), store, func(up io.Writer) {
			_, _ = up.Write(make([]byte, size)) // the error may come only with the result
		})
		if !errors.Is(err, errFull) {
			t.Errorf("%d bytes: got %v, want %v", size, err, errFull)
		}
	}
}
