package table

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"

	"golang.org/x/text/unicode/norm"

	"github.com/meshnode/meshnode/internal/dataflow/decimal"
)

// Remedies that several messages share.
const (
	sqlRemedy   = `for expressions, use meshnode sql "QUERY"`
	typesRemedy = `for CSV, give the column's format in types, or the words for null in nulls, ` +
		`as in format: {csv: {types: {price: "number 1.234,5", day: date DD/MM/YYYY}, nulls: NA}}`
)

// Warning is a doubt about the input that an operation can raise.
type Warning struct {
	Text   string // depends only on the operation's arguments
	Raised bool
}

// examinedTexts is the number of values that a Doubt matches against its patterns. A column has one
// format, so a few suffice.
const examinedTexts = 64

var (
	// localNumber matches numbers and dates such as 1,200.50, $99, (3) and 31 Jan 2024.
	localNumber = regexp.MustCompile(`^[^\pL\p{Nd}]*\p{Nd}[^\pL]*$|^\d\d?[ -]\pL{3,9}\.?[ -]\d{2,4}$|^\pL{3,9}\.? \d\d?, \d{4}$`)
	// sortsAsText matches the start of a date or time whose byte order is its order in time.
	sortsAsText = regexp.MustCompile(`^\d{4}[-/]\d\d([-/]\d\d|$)|^\d\d:\d\d`)
)

// Doubt watches an untyped column whose default order may not be the one that the user means.
type Doubt struct {
	Field int

	numbers, local bool
	texts          int
	zone           []byte // of the first timestamp that has one
	beforeTime     byte   // the T or blank of the first timestamp
}

// See examines a row.
func (d *Doubt) See(row Row) {
	switch field := row[d.Field]; {
	case len(field) == 0:
	case decimal.Valid(field):
		d.numbers = true
	default:
		if d.texts++; d.texts <= examinedTexts && !d.local {
			d.local = localNumber.Match(field) && !sortsAsText.Match(field)
		}
		if len(field) > len(DateLayout) && !d.local && isDate(field) {
			if d.beforeTime = cmp.Or(d.beforeTime, field[len(DateLayout)]); d.beforeTime != field[len(DateLayout)] {
				_, d.local = parseInstant(field)
			} else if _, zone := cutZone(field); d.zone == nil {
				d.zone = bytes.Clone(zone)
			} else if zone != nil && !bytes.Equal(zone, d.zone) {
				_, d.local = parseInstant(field)
			}
		}
	}
}

// Raised reports whether the column mixes numbers with text, mixes forms of timestamps, or has
// numbers or dates in a format that compares as text.
func (d *Doubt) Raised() bool { return d.local || d.numbers && d.texts > 0 }

// Spelling returns an example of the way in which a field is written, such as "01" for 007, or ""
// for null.
func Spelling(field []byte) string {
	if len(field) > 0 && field[0] != '0' && !slices.ContainsFunc(field, func(c byte) bool { return c-'0' > 9 }) {
		return "1" // a shortcut for the most common keys
	}
	text := bytes.Trim(field, " ")
	switch padded, number := len(text) < len(field), decimal.Valid(text); {
	case len(text) == 0:
		return ""
	case number && padded:
		return "' 1'"
	case padded:
		return "' a'"
	case number:
		return numberSpelling(text)
	case isDate(text) && len(text) == len(DateLayout):
		return "2024-12-31"
	case isDate(text) && text[len(DateLayout)] == 'T':
		return "2024-12-31T23:59"
	case isDate(text):
		return "2024-12-31 23:59"
	case text[0]-'0' <= 9 && (bytes.Count(text, []byte("/")) == 2 || bytes.Count(text, []byte(".")) == 2):
		return "31/12/2024"
	case !norm.NFC.IsNormal(text):
		return "a + accent (NFD)"
	}
	switch string(text) {
	case "true", "false":
		return "true"
	case "True", "False":
		return "True"
	case "TRUE", "FALSE":
		return "TRUE"
	}
	return "a"
}

func numberSpelling(text []byte) string {
	whole, fraction, hasPoint := bytes.Cut(bytes.TrimPrefix(text, []byte("-")), []byte("."))
	switch {
	case bytes.ContainsAny(text, "eE"):
		return "1e3"
	case len(whole) > 1 && whole[0] <= '0': // or a plus sign
		return "01"
	case !hasPoint:
		return "1"
	case len(bytes.TrimRight(fraction, "0")) == 0:
		return "1.0"
	case bytes.HasSuffix(fraction, []byte("0")):
		return "1.50"
	}
	return "1.5"
}
