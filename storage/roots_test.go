package storage

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestRoots stores files, directories and loose blocks. Every useful block must be under exactly
// the reported roots.
func TestRoots(t *testing.T) {
	s := open(t, t.TempDir())
	dir := t.TempDir()
	write(t, dir, map[string]string{"folder/a": "some text", "folder/b": string(dagtest.Noise(1, 10_000))})
	large := filepath.Join(dir, "large")
	ok(t, os.WriteFile(large, dagtest.Noise(2, 3<<20), 0o600))

	var want []protocol.CID
	for _, path := range []string{filepath.Join(dir, "folder"), large} {
		added, err := Import(t.Context(), s, path, nil)
		ok(t, err)
		want = append(want, added.Root)
	}
	loose := dagtest.Noise(3, 5000)
	ok(t, s.Put(t.Context(), raw(loose), loose))
	ok(t, s.Put(t.Context(), raw([]byte("x")), []byte("x")))
	want = append(want, raw(loose), raw([]byte("x")))

	got, err := s.Roots(t.Context(), none)
	ok(t, err)
	sameRoots(t, "whole", got.Whole, want)
	sameRoots(t, "torn", got.Torn, nil)

	sizes := []int64{10_000, 3 << 20, 5000, 1} // plus the inner nodes
	for i, root := range want {
		if n, err := s.Weigh(t.Context(), root); err != nil || n < sizes[i] || n > sizes[i]+1000 || i > 1 && n != sizes[i] {
			t.Errorf("root %d weighs %d bytes (%v), and holds %d", i, n, err, sizes[i])
		}
	}

	// A DAG that the caller splits up is torn, and its chunks become roots.
	data, err := s.Get(t.Context(), want[1])
	ok(t, err)
	chunks, err := Links(want[1], data)
	ok(t, err)
	got, err = s.Roots(t.Context(), func(c protocol.CID) bool { return c == want[1] })
	ok(t, err)
	sameRoots(t, "whole", got.Whole, append([]protocol.CID{want[0], want[2], want[3]}, chunks...))
	sameRoots(t, "torn", got.Torn, want[1:2])

	// With one chunk missing, the large file is torn and its other chunks become roots.
	ok(t, s.Delete(t.Context(), chunks[1]))
	got, err = s.Roots(t.Context(), none)
	ok(t, err)
	sameRoots(t, "whole", got.Whole, []protocol.CID{want[0], want[2], want[3], chunks[0], chunks[2]})
	sameRoots(t, "torn", got.Torn, want[1:2])
}

func none(protocol.CID) bool { return false }

func sameRoots(t *testing.T, what string, got, want []protocol.CID) {
	t.Helper()
	got, want = slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))
	if !slices.Equal(got, want) {
		t.Errorf("%s: %d roots, want %d:\n%v\n%v", what, len(got), len(want), got, want)
	}
}
