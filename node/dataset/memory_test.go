//go:build e2e

package dataset

import (
	"io"
	"iter"
	"os"
	"runtime"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/node"
)

// endless streams n records with one key, without holding them in memory.
func endless(n, size int) io.Reader {
	r, w := io.Pipe()
	go func() {
		out := record.NewWriter(record.Pairs, w)
		rec := record.Record{Key: []byte("k"), Value: make([]byte, size)}
		for range n {
			if err := out.Write(rec); err != nil {
				return
			}
		}
		_ = w.CloseWithError(out.Flush())
	}()
	return r
}

// TestGiantKeys groups and joins a key whose values far exceed the memory allowed.
func TestGiantKeys(t *testing.T) {
	const values, size, most = 64 << 10, 2 << 10, 48 << 20 // 128 MiB
	f := &Flow{}
	pairs := Of(f, []Pair[string, []byte]{})
	grouped := MapGroups(pairs, func(_ string, vs iter.Seq[[]byte], emit func(int)) {
		n := 0
		for range vs {
			n++
		}
		emit(n)
	})
	joined := Join(pairs, pairs)
	if err := f.err(); err != nil {
		t.Fatal(err)
	}
	reading := func(streams ...io.Reader) *run {
		scratch := func() (*os.File, error) { return os.CreateTemp(t.TempDir(), "spill-*") }
		return &run{ctx: t.Context(), inv: &node.Invocation{Streams: streams}, stage: &stage{}, scratch: scratch}
	}
	held := watch(t)
	total := 0
	if err := grouped.each(reading(endless(values, size)), func(n int) error { held(); total += n; return nil }); err != nil || total != values {
		t.Fatalf("%d of %d values, %v", total, values, err)
	}
	n := 0
	count := func(Pair[string, Joined[[]byte, []byte]]) error {
		if n++; n%10_000 == 0 {
			held()
		}
		return nil
	}
	if err := joined.each(reading(endless(1, size), endless(values, size)), count); err != nil || n != values {
		t.Fatalf("one value joined with %d gave %d, %v", values, n, err)
	}
	n = 0
	if err := joined.each(reading(endless(3, size), endless(values, size)), count); err != nil || n != 3*values {
		t.Fatalf("three values joined with %d gave %d, %v", values, n, err)
	}
	if got := held(); got > most {
		t.Errorf("%d MiB were held at most, and %d are allowed", got>>20, most>>20)
	}
}

// watch returns a function that samples the heap, and returns its peak growth since watch was
// called.
func watch(t *testing.T) func() uint64 {
	t.Helper()
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	before, most := m.HeapAlloc, uint64(0)
	return func() uint64 {
		runtime.GC()
		runtime.ReadMemStats(&m)
		if m.HeapAlloc > before {
			most = max(most, m.HeapAlloc-before)
		}
		return most
	}
}
