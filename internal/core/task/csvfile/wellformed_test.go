package csvfile

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// rowEnds returns the offsets at which SkipTo may stop, by parsing every row. It omits those after a
// quote that is never closed.
func rowEnds(text string, d Dialect) (ends []int64) {
	for r := NewReader(strings.NewReader(text), d); ; {
		line, err := r.nextLine()
		if err == nil && r.hasQuotes(line) {
			err = r.quotedRow(bytes.TrimPrefix(line, []byte(byteOrderMark)))
		}
		if err == io.EOF {
			return append(ends, r.size)
		}
		if err != nil {
			return ends
		}
		if r.ending == '\n' {
			ends = append(ends, r.size)
		}
	}
}

// TestSkipToAgreesWithParsing checks that jumping over rows moves no boundary of a split.
func TestSkipToAgreesWithParsing(t *testing.T) {
	usual := []string{"a", "", `"a"`, `""`, `"a,b;c"`, `"a""b"`, `""""`, "\"a\nb\"", "\"\n\"\"\n,\"\"\r\n\""}
	odd := []string{`"`, `a"`, `"a"b`, ` "a`, `"a" `, `"a\"`, `"a\\"`, `\`, "\r", "\r\"", "\n\ufeff\"", `;"`, "\t\"", "\xa7\"", "\u00a7\""}
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 2))
		d := dialectOf(uint8(rng.Uint32()))
		delimiters := []string{d.Comma, d.Comma, "\n", "\r\n"}
		if rng.IntN(5) == 0 {
			d.Comma, d.Trim = "", false
		}
		var b strings.Builder
		for rarity, n := 1+rng.IntN(100), rng.IntN(300); n > 0; n-- {
			fields := usual
			if rng.IntN(rarity) == 0 {
				fields = odd
			}
			b.WriteString(fields[rng.IntN(len(fields))] + delimiters[rng.IntN(len(delimiters))])
		}
		text := b.String()
		ends := rowEnds(text, d)
		r := NewReader(inPieces(text, 1+rng.IntN(500)), d)
		for offset := int64(1); offset <= int64(len(text)); offset += rng.Int64N(400) {
			got, err := r.SkipTo(offset)
			i, _ := slices.BinarySearch(ends, offset)
			if i == len(ends) && err != nil {
				break
			}
			if i == len(ends) || err != nil || got != ends[i] {
				t.Fatalf("seed %d, %+v: the cut after %d is at %d, %v; rows end at %v", seed, d, offset, got, err, ends)
			}
		}
	}
}

func TestWholeRowsPassesQuotedFields(t *testing.T) {
	const rows = "1,\"a, b\"\n\"2\",\"c\n\"\"d\"\"\"\r\n"
	for _, rest := range []string{"", "3,\"e\nf\",", "3,\"e\n", "3,e\"\n", "3,\"e\\\"\n"} {
		if got := NewReader(nil, Dialect{Comma: ","}).wholeRows([]byte(rows + rest)); got != len(rows) {
			t.Errorf("before %q: got %d bytes, want %d", rest, got, len(rows))
		}
	}
}

func BenchmarkSkipTo(b *testing.B) {
	data := bytes.Repeat([]byte("1234567,city12345,123.45,\"note 12, more\"\n"), 100_000)
	b.SetBytes(int64(len(data)))
	for b.Loop() {
		if _, err := NewReader(bytes.NewReader(data), Dialect{Comma: ","}).SkipTo(int64(len(data))); err != nil {
			b.Fatal(err)
		}
	}
}
