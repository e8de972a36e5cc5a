package table

import (
	"bytes"
	"fmt"
	"regexp"
	"unicode"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/core/task/decimal"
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

// Use is what an operation does with a column whose values it takes as they are written.
type Use uint8

// The uses of a column.
const (
	Ordered      Use = iota // in the default order
	Grouped                 // as a key of an aggregation
	Matched                 // as a key of a join
	Deduplicated            // both ordered and as a key
	Compared                // ordered against a word in a condition
)

// Doubt watches a column without a type, whose text may not order or match as its values do.
//
// A task sees only part of the column, and each part may be consistent in itself. Tasks therefore
// report their [Doubt.Facts], and the Doubt that learns all of them decides.
type Doubt struct {
	Column string // for messages
	Field  int
	Use    Use

	forms forms
}

// See examines a row.
func (d *Doubt) See(row Row) {
	field := row[d.Field]
	switch {
	case len(field) == 0:
	case isASCIILetter(field[0]):
		d.seeWord(field)
	case isPlainInteger(field):
		d.forms.style(integers, len(field))
	case d.Use == Ordered:
		d.seeOrdered(field)
	default:
		d.seeKey(field)
	}
}

func isASCIILetter(c byte) bool { return (c|0x20)-'a' <= 'z'-'a' }

// seeWord is the short path for the most common text, which can be neither a number nor a moment.
func (d *Doubt) seeWord(field []byte) {
	d.forms.either(numberOrText, true)
	if d.Use != Ordered {
		d.forms.flag(anyWord)
		d.forms.seeBoolean(field)
	}
	if d.orders() && isWordyDate(field) {
		d.forms.flag(localFormat)
	}
}

func (d *Doubt) orders() bool { return d.Use == Ordered || d.Use == Deduplicated }

func (d *Doubt) seeOrdered(field []byte) {
	isNumber := decimal.Valid(field)
	d.forms.either(numberOrText, !isNumber)
	if !isNumber && !d.forms.seeMoment(field) {
		d.seeText(field)
	}
}

// seeText examines text that is neither a number nor a moment in a form that may sort correctly.
func (d *Doubt) seeText(text []byte) {
	if !d.forms.has(localFormat) && looksNumeric(text) && !sortsAsText(text) {
		d.forms.flag(localFormat)
	}
}

func (d *Doubt) seeKey(field []byte) {
	f := &d.forms
	text := field
	if text[0] == ' ' || text[len(text)-1] == ' ' {
		text = bytes.Trim(text, " ")
	}
	isNumber := decimal.Valid(text)
	f.either(numberOrText, !isNumber || len(text) < len(field))
	switch {
	case isNumber:
		f.style(blanks, len(field)-len(text))
		f.seeNumber(text)
	case f.seeMoment(field):
		return
	default:
		f.flag(anyWord)
		f.seeLocalDate(field)
	}
	if d.orders() && (!isNumber || len(text) < len(field)) {
		d.seeText(field)
	}
}

func (f *forms) seeBoolean(text []byte) {
	switch string(text) {
	case "true", "false":
		f.style(booleanCase, 0)
	case "True", "False":
		f.style(booleanCase, 1)
	case "TRUE", "FALSE":
		f.style(booleanCase, 2)
	}
}

// seeCompared examines a value that a condition orders against a word.
func (d *Doubt) seeCompared(text []byte) {
	switch {
	case d.forms.has(anyWord): // that settles it
	case looksNumeric(text) || isDate(text):
		d.forms.flag(anyNumeric)
	default:
		d.forms.flag(anyWord)
	}
}

// Raised reports whether the default order of the values may not be the one that the user means. If
// it holds for a part of a column, it holds for the whole.
func (d *Doubt) Raised() bool {
	f := d.forms
	f.expandIntegers()
	return d.orders() && f.conflict(numberOrText, beforeZulu)
}

// hasRivals reports whether the column may have one value in two spellings.
func (d *Doubt) hasRivals() bool {
	f := d.forms
	f.expandIntegers()
	hasOddNumbers := f.has(oddExponent) && !f.has(anyWord)
	return hasOddNumbers || f.conflict(dateMark, partialSecond) || f.conflict(blanks, booleanCase)
}

// Warning returns the warning about the values that the Doubt knows of, or "".
func (d *Doubt) Warning() string {
	const (
		rivals = "in several forms (such as 1 and 1.0, 7 and 007, or two time zones)"
		remedy = "number, timestamp, date, boolean or text, as in format: {csv: {types: {id: number}}}"
	)
	switch {
	case d.Use == Compared && d.forms.has(anyNumeric) && !d.forms.has(anyWord):
		return comparedAsText(d.Column)
	case d.Use == Matched && d.hasRivals():
		return fmt.Sprintf("the join on %s has keys %s, which do not match: give both columns the type %s",
			d.Column, rivals, remedy)
	case (d.Use == Grouped || d.Use == Deduplicated) && d.hasRivals():
		return fmt.Sprintf("column %q has keys %s, which were kept apart: give it the type %s",
			d.Column, rivals, remedy)
	case d.Raised():
		return OrderedAsText(d.Column)
	}
	return ""
}

// OrderedAsText returns the warning for a Doubt that is raised.
func OrderedAsText(column string) string {
	return fmt.Sprintf("column %q has values that were compared as text, because they are neither numbers such as -1234.5 "+
		"nor dates or times in one form and one zone: give its type, as in format: {csv: {types: {at: timestamp}}}, "+
		"or if text is intended, write %q in a job file, or -k %s", column, column+" text", shellword.Quote(column+":t"))
}

var (
	// wordyDate matches dates such as 31 Jan 2024 and Jan 31, 2024.
	wordyDate = regexp.MustCompile(`^\d\d?[ -]\pL{3,9}\.?[ -]\d{2,4}$|^\pL{3,9}\.? \d\d?, \d{4}$`)
	// wordyTimestamp matches the start of 1/31/2024 9:30 PM, Wed, 31 Jan 2024 21:30 and Jan 31 21:30.
	wordyTimestamp = regexp.MustCompile(
		`^(\pL{3,9},? )?(\d{1,4}[-/. ](\d\d?|\pL{3,9})[-/. ]\d{1,4}|\pL{3,9}\.? +\d\d?(,? \d{4})?),?[ T:]+\d\d?:\d\d`)
)

// maxWordyDate is the length of the longest text that is matched against those patterns.
const maxWordyDate = 64

// looksNumeric reports whether text is a number or a date in any format, such as 1,200.50, $99, (3)
// or 31 Jan 2024.
func looksNumeric(text []byte) bool {
	if hasLetter, hasDigit := scanForLetter(text); !hasLetter {
		return hasDigit
	}
	return isWordyDate(text)
}

// isWordyDate reports whether text, which has a letter, is a date. It runs for every row, so cheap
// tests precede each pattern.
func isWordyDate(text []byte) bool {
	n := len(text)
	if n < len("1 Jan 24") || n > maxWordyDate {
		return false
	}
	if colon := bytes.IndexByte(text, ':'); colon > 0 {
		return text[colon-1]-'0' <= 9 && wordyTimestamp.Match(text)
	}
	if text[n-1]-'0' > 9 {
		return false
	}
	day := countDigits(text)
	beginsWithDay := day <= 2 && (text[day] == ' ' || text[day] == '-')
	endsWithYear := text[n-len(", 2024")] == ','
	return (beginsWithDay || endsWithYear) && wordyDate.Match(text)
}

// scanForLetter reads text up to its first letter, and also reports whether it has passed a digit.
func scanForLetter(text []byte) (hasLetter, hasDigit bool) {
	for len(text) > 0 {
		r, size := rune(text[0]), 1
		if r >= utf8.RuneSelf {
			r, size = utf8.DecodeRune(text)
		}
		if unicode.IsLetter(r) {
			return true, hasDigit
		}
		hasDigit = hasDigit || unicode.IsDigit(r)
		text = text[size:]
	}
	return false, hasDigit
}

// sortsAsText reports whether text begins like a date or time whose byte order is its order in time.
func sortsAsText(text []byte) bool {
	if len(text) == len("2024-12") {
		return hasShape(text, "0000-00") || hasShape(text, "0000/00") || hasShape(text, "00:00")
	}
	return hasShape(text, "0000-00-00") || hasShape(text, "0000/00/00") || hasShape(text, "00:00")
}
