package stream

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// TestHeadTail compares the ring buffer with a simple model.
func TestHeadTail(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.IntRange(0, 20).Draw(t, "limit")
		l := NewHeadTail(int64(limit))
		var all []byte
		for i := range rapid.IntRange(0, 12).Draw(t, "writes") {
			p := rapid.SliceOfN(rapid.Byte(), 0, 15).Draw(t, fmt.Sprint("write", i))
			all = append(all, p...)
			if n, err := l.Write(p); n != len(p) || err != nil {
				t.Fatalf("wrote %d, %v", n, err)
			}
		}
		want := all
		if gone := len(all) - limit; gone > 0 {
			head, tail := all[:(limit+1)/2], all[len(all)-limit/2:]
			want = fmt.Appendf(bytes.Clone(head), "\n... %d bytes left out ...\n", gone)
			want = append(want, tail...)
		}
		if got := l.Bytes(); !bytes.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}

func TestLinesAtAnyBoundary(t *testing.T) {
	const text = "one\n\ntoo long\nrest"
	for cut := range len(text) {
		var got []string
		l := &Lines{Limit: 4, Each: func(line []byte) { got = append(got, string(line)) }}
		fmt.Fprint(l, text[:cut])
		fmt.Fprint(l, text[cut:])
		if !slices.Equal(got, []string{"one", "", "too "}) {
			t.Errorf("cut at %d: %q", cut, got)
		}
	}
}

func TestAppendCountsWhatWasLeftOut(t *testing.T) {
	inner, outer, direct := NewHeadTail(20), NewHeadTail(20), NewHeadTail(20)
	text := bytes.Repeat([]byte("0123456"), 100)
	for _, w := range []*HeadTail{inner, direct, direct} {
		_, _ = w.Write(text)
	}
	outer.Append(inner.Bytes())
	outer.Append(inner.Bytes())
	if got, want := outer.Bytes(), direct.Bytes(); !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
