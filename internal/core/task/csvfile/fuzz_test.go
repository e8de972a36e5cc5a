package csvfile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// samples are files with the features that the reader treats specially.
var samples = []string{
	"id,city\n1,Oslo\n2,\"New\nYork\"\n",
	"a;b\r\n\"1;\"\"x\"\"\";2\r\n\r\n;\r\n3;4",
	"a\tb\r1\t\"2\r3\"\r\r\r\r\r\r\r\r\r\r\n4\t5\r",
	"\ufeffsep=|\na|b\n\ufeff1|2\n",
	"a, b\n1, \"x, y\" \n",
	"a,b\n\"say \\\"hi\\\"\",\"\\\\\"\n",
	"a,b\n\"Big\" deal,5\"\n\"never closed\n",
	"caf\xe9\u00a7b\n\"1\u00a7\"\u00a72\n",
}

// dialectOf maps each number to a dialect.
func dialectOf(n uint8) Dialect {
	return Dialect{
		Comma:    []string{",", ";", "\t", "\u00a7"}[n&3],
		Quote:    []Quoting{Unknown, Double, Backslash, None}[n>>2&3],
		Trim:     n&16 != 0,
		Encoding: []string{"", "windows-1252"}[n>>5&1],
	}
}

// parsed is everything that a Reader returns for an input.
type parsed struct {
	rows  [][]string
	lines []int64
	err   error
}

func parse(in io.Reader, d Dialect) (p parsed) {
	for r := NewReader(in, d); ; {
		row, err := r.Next()
		if err != nil {
			p.err = err
			return p
		}
		p.rows = append(p.rows, toStrings(row))
		p.lines = append(p.lines, r.Line())
	}
}

// inPieces returns a reader that delivers text in reads of the given size.
func inPieces(text string, size int) io.Reader {
	var pieces []io.Reader
	for piece := range slices.Chunk([]byte(text), size) {
		pieces = append(pieces, bytes.NewReader(piece))
	}
	return iotest.DataErrReader(io.MultiReader(pieces...))
}

// FuzzChunking checks that neither the size of reads nor cutting a file with SkipTo changes its rows.
func FuzzChunking(f *testing.F) {
	for _, text := range samples {
		for _, dialect := range []uint8{0, 1, 2, 3, 4, 8, 12, 16, 32} {
			f.Add(text, dialect, dialect%3)
		}
	}
	f.Fuzz(func(t *testing.T, text string, dialect, piece uint8) {
		d, size := dialectOf(dialect), int(piece)+1
		want := parse(strings.NewReader(text), d)
		if got := parse(inPieces(text, size), d); !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v in reads of %d bytes: got %+v, want %+v", d, size, got, want)
		}
		if want.err != io.EOF {
			if _, located := errors.AsType[*LineError](want.err); !located {
				t.Fatalf("%+v: the error has no line: %v", d, want.err)
			}
			return
		}
		var got [][]string
		for r, from := NewReader(inPieces(text, size), d), int64(0); from < int64(len(text)); {
			to, err := r.SkipTo(from + int64(size))
			if err != nil || to <= from {
				t.Fatalf("%+v: the cut after %d is at %d: %v", d, from, to, err)
			}
			got = append(got, parse(strings.NewReader(text[from:to]), d).rows...)
			from = to
		}
		if !reflect.DeepEqual(got, want.rows) {
			t.Fatalf("%+v in splits of %d bytes: got %q, want %q", d, size, got, want.rows)
		}
	})
}

func withoutBlankRows(rows [][]string) [][]string {
	return slices.DeleteFunc(rows, func(row []string) bool { return strings.Trim(strings.Join(row, ""), " \t") == "" })
}

// FuzzAgreesWithEncodingCSV compares the two readers on valid RFC 4180. They differ by design in
// blank rows, byte-order marks and a CR without an LF.
func FuzzAgreesWithEncodingCSV(f *testing.F) {
	for _, text := range samples {
		for comma := range uint8(4) {
			f.Add(text, comma)
		}
	}
	f.Fuzz(func(t *testing.T, text string, comma uint8) {
		d := Dialect{Comma: dialectOf(comma).Comma, Quote: Double}
		theirs := csv.NewReader(strings.NewReader(text))
		theirs.Comma, theirs.FieldsPerRecord = []rune(d.Comma)[0], -1
		want, err := theirs.ReadAll()
		loneCR := strings.Count(text, "\r") != strings.Count(text, "\r\n")
		if err != nil || loneCR || strings.Contains(text, byteOrderMark) {
			return
		}
		got := parse(strings.NewReader(text), d)
		if got.err != io.EOF || !slices.EqualFunc(withoutBlankRows(got.rows), withoutBlankRows(want), slices.Equal) {
			t.Fatalf("with %q: got %q, %v; want %q", d.Comma, got.rows, got.err, want)
		}
	})
}

// FuzzDetect checks that a layout leads a Reader to the first row that Detect reported.
func FuzzDetect(f *testing.F) {
	for _, text := range samples {
		f.Add(text, true, "a,b", uint8(0))
		f.Add(text, false, "", uint8(1))
	}
	f.Fuzz(func(t *testing.T, text string, header bool, names string, skip uint8) {
		format := Format{Header: header, Skip: int64(skip % 4)}
		if names != "" {
			format.Names = strings.Split(names, ",")
		}
		layout, err := format.Detect(Head(strings.NewReader(text), new(bytes.Buffer)))
		if err != nil {
			return
		}
		r := NewReader(strings.NewReader(text), layout.Dialect)
		var row [][]byte
		if err = r.SkipLines(layout.Skip); err == nil {
			row, err = r.Next()
		}
		switch {
		case layout.First == nil && err != io.EOF:
			t.Fatalf("%+v has no rows, but the reader returns %q, %v", layout, row, err)
		case layout.First != nil && (!slices.Equal(toStrings(row), layout.First) || r.Line() != layout.Line):
			t.Fatalf("%+v, but the reader returns %q on line %d: %v", layout, row, r.Line(), err)
		}
	})
}

// FuzzProject checks that the shortcut returns the same fields as Next, and takes no row that needs a
// decision.
func FuzzProject(f *testing.F) {
	for _, text := range samples {
		f.Add("1,Oslo\n22,a longer field\n"+text, uint8(255))
		f.Add("1,\"a, \"\"b\"\"\"\n\"2\",\"\"\n\"id\",\"city\"\n"+text, uint8(255))
		f.Add("1,2\n ID,City\ncity,id\n,\n"+text, uint8(9))
	}
	header := NewHeader([]string{"id", "city"})
	read := func(in io.Reader, shortcut bool) (out []byte) {
		for r := NewReader(in, Dialect{Comma: ","}); ; {
			if r.backoff = 0; shortcut {
				out = r.Project(out, Projection{Header: header, Fields: []int{1, 0}})
			}
			row, err := r.Next()
			if err != nil {
				return fmt.Append(out, err)
			}
			repeats, err := header.Repeats(row)
			if repeats || err != nil || len(row) != 2 || bytes.ContainsAny(bytes.Join(row, nil), "\t\r\n\\") {
				out = fmt.Appendf(out, "line %d: %q\n", r.Line(), row)
			} else {
				out = fmt.Appendf(out, "%s\t%s\n", row[1], row[0])
			}
		}
	}
	f.Fuzz(func(t *testing.T, text string, piece uint8) {
		got, want := read(inPieces(text, int(piece)+1), true), read(strings.NewReader(text), false)
		if !bytes.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}
