package table

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/core/task/csvfile"
)

// FuzzRow checks that any text survives as the field of a row, and as a field of CSV.
func FuzzRow(f *testing.F) {
	for _, text := range []string{"", " ", "\ufeff", "plain", "a\tb\nc\rd", `\e`, `\\t\`, `say "hi", twice`, "\u00a7", "\xff\x00"} {
		f.Add(text, "", uint8(0))
		f.Add("x", text, uint8(len(text)))
	}
	f.Fuzz(func(t *testing.T, a, b string, separator uint8) {
		want, comma := []string{a, b}, []string{",", ";", "\t", "\u00a7"}[separator%4]
		line := AppendEscaped(append(AppendEscaped(nil, []byte(a)), '\t'), []byte(b))
		var row Row
		if err := row.Split(line, 2); err != nil || bytes.ContainsAny(line, "\r\n") {
			t.Fatalf("%q is not one row of two fields: %v", line, err)
		}
		for i, field := range row {
			if got := Unescape(new([]byte), field); string(got) != want[i] {
				t.Fatalf("%q became %q", want[i], got)
			}
		}
		if strings.Contains(a, "\r") || strings.Contains(b, "\r") {
			return // both readers turn CRLF into LF
		}
		text := row.AppendCSV(nil, comma)
		theirs := csv.NewReader(bytes.NewReader(text))
		theirs.Comma = []rune(comma)[0]
		if got, err := theirs.ReadAll(); len(got) != 1 || !slices.Equal(got[0], want) {
			t.Fatalf("encoding/csv reads %q as %q, %v", text, got, err)
		}
		ours := csvfile.NewReader(bytes.NewReader(text), csvfile.Dialect{Comma: comma, Quote: csvfile.Double})
		if got, err := ours.Next(); len(got) != 2 || string(got[0]) != a || string(got[1]) != b {
			t.Fatalf("csvfile reads %q as %q, %v", text, got, err)
		}
		if got, err := ours.Next(); err != io.EOF {
			t.Fatalf("%q has a second row: %q, %v", text, got, err)
		}
	})
}

// FuzzCondition checks that a worker accepts every condition that the submitter accepts, that null
// passes only "is null", and that a condition and its opposite divide the other values.
func FuzzCondition(f *testing.F) {
	for _, text := range []string{
		"any >= 100", "any = 'it''s'", `"any" <> "x y"`, "any NOT  IN (1, a, 'b,c')", "any is null", "n < 1e3", "s > a",
		"day <= 2024-12-31", "at > '2024-01-01 10:00+02'", "flag == TRUE", "any = n*2", "any < 31/12/2024", "any = null",
	} {
		for _, value := range []string{"100.0", "it's", "2024-01-01T08:00:00Z", "12024-01-01"} {
			f.Add(text, value)
		}
	}
	opposites := map[string]string{
		"=": "!=", "!=": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">",
		"in": "not in", "not in": "in", "is null": "is not null", "is not null": "is null",
	}
	f.Fuzz(func(t *testing.T, text, value string) {
		c, err := bind(text)
		if err != nil || !utf8.ValidString(text) { // job files are UTF-8
			return
		}
		keep := func(op, value string) (bool, error) {
			var sent Filter
			c.Op = op
			encoded, _ := json.Marshal(Filter{Where: []Condition{c}}) // it has only strings and numbers
			if err := json.Unmarshal(encoded, &sent); err != nil {
				t.Fatal(err)
			}
			if err := sent.Prepare(len(typed)); err != nil {
				t.Fatalf("a worker refuses %s: %v", encoded, err)
			}
			return sent.Keep(everywhere(string(AppendEscaped(nil, []byte(value)))))
		}
		op := c.Op
		if kept, err := keep(op, ""); err != nil || kept != (op == "is null") {
			t.Fatalf("null: got %v, %v", kept, err)
		}
		kept, err := keep(op, value)
		opposite, oppositeErr := keep(opposites[op], value)
		if (err == nil) != (oppositeErr == nil) || err == nil && value != "" && kept == opposite {
			t.Fatalf("%q gives %v, %v, and its opposite %v, %v", op, kept, err, opposite, oppositeErr)
		}
	})
}

// FuzzCast checks that a converted value is a field in the one spelling of its type.
func FuzzCast(f *testing.F) {
	for _, c := range conversions {
		f.Add(c.cast, c.field)
	}
	f.Fuzz(func(t *testing.T, text, value string) {
		cast, err := ParseCast("c", text)
		if err != nil {
			return
		}
		field := AppendEscaped(nil, []byte(value))
		once, err := cast.Convert(field)
		if err != nil {
			if !bytes.Equal(once, field) {
				t.Fatalf("the refused field %q became %q", field, once)
			}
			return
		}
		again := Cast{Type: cast.Type}
		if twice, err := again.Convert(once); err != nil || !bytes.Equal(twice, once) || bytes.ContainsAny(once, "\t\r\n") {
			t.Fatalf("%q became %q, and then %q, %v", field, once, twice, err)
		}
	})
}
