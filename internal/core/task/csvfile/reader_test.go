package csvfile

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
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

// TestSkipToAgreesWithNext checks that a file that is cut where SkipTo stops has the same rows.
func TestSkipToAgreesWithNext(t *testing.T) {
	pieces := []string{"a", "b", ",", ",", ";", " ", `"`, `"`, `""`, `\`, "\n", "\n", "\r\n", "\r"}
	rowsOf := func(text string, d Dialect) (rows [][]string, err error) {
		for r := NewReader(iotest.HalfReader(strings.NewReader(text)), d); ; {
			row, err := r.Next()
			if err != nil {
				return rows, err
			}
			rows = append(rows, toStrings(row))
		}
	}
	rng := rand.New(rand.NewPCG(3, 4))
	for range 5000 {
		text := ""
		for range rng.IntN(30) {
			text += pieces[rng.IntN(len(pieces))]
		}
		d := Dialect{Comma: ",", Trim: rng.IntN(2) == 0, Quote: []Quoting{Unknown, Double, Backslash, None}[rng.IntN(4)]}
		want, err := rowsOf(text, d)
		if err != io.EOF {
			continue
		}
		var got [][]string
		for r, from := NewReader(strings.NewReader(text), d), int64(0); from < int64(len(text)); {
			to, err := r.SkipTo(from + 1 + rng.Int64N(12))
			if err != nil || to < int64(len(text)) && text[to-1] != '\n' {
				t.Fatalf("%q as %+v: stopped at %d: %v", text, d, to, err)
			}
			rows, _ := rowsOf(text[from:to], d)
			got, from = append(got, rows...), to
		}
		if !slices.EqualFunc(got, want, slices.Equal) {
			t.Fatalf("%q as %+v: got %q, want %q", text, d, got, want)
		}
	}
}

func TestWideRowTakesBoundedMemory(t *testing.T) {
	for _, field := range []string{"1,", `"",`} {
		text := "a,b\n" + strings.Repeat(field, 16<<20/len(field))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r := NewReader(strings.NewReader(text), Dialect{Comma: ","})
		_, _ = r.Next() // the header
		_, err := r.Next()
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, errTooWide) || r.Line() != 2 || used > 6*uint64(len(text)) {
			t.Errorf("%s: got %v after allocating %d MiB", field, err, used>>20)
		}
	}
}

// TestLongRowsTakeLinearTime would run for many minutes if each read searched the whole row again.
func TestLongRowsTakeLinearTime(t *testing.T) {
	const n = 4 << 20
	for _, text := range []string{strings.Repeat("x", n), `"` + strings.Repeat("\r", n-1) + `x"`} {
		row, err := NewReader(iotest.OneByteReader(strings.NewReader(text)), Dialect{Comma: ","}).Next()
		if err != nil || len(row[0]) != n {
			t.Errorf("%.5q: got %d fields, %v", text, len(row), err)
		}
	}
}
