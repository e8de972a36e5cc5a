package table

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
)

// Condition is a test of one field. As in SQL, null passes only the test "is null".
type Condition struct {
	Column string `json:"column"` // for messages
	Field  int    `json:"field"`
	Op     string `json:"op"` // one of operators
	// Values holds one value for a comparison, and any number for "in" and "not in".
	Values []Literal `json:"values,omitempty"`
	// Untyped reports that the condition orders a column of unknown type by text that looks like a
	// number or a date. Earlier releases refuse the field, so other conditions must not have it.
	Untyped bool `json:"untyped,omitempty"`

	// words is set if the condition orders by text that looks like no number or date. A word may be
	// meant as text even if some fields are numbers, but not if all are.
	words *Doubt

	doubted    bool // a field was compared as text, although the user may have meant its value
	padded     bool // a field differs from a value only in the blanks around it
	decomposed bool // a field differs from a value only in the encoding of its accents
}

// orders reports whether the operator is <, <=, > or >=.
func (c *Condition) orders() bool { return strings.ContainsAny(c.Op, "<>") }

// ordersText reports whether the condition orders bytewise, which suits neither numbers nor most dates.
func (c *Condition) ordersText() bool {
	return c.orders() && !c.Values[0].Number && !sortsAsText([]byte(c.Values[0].Text))
}

// doubt notes that text was compared bytewise, and whether the user may have meant its value.
func (c *Condition) doubt(text []byte) {
	if !c.doubted {
		c.doubted = looksNumeric(text) || isDate(text)
	}
}

// Literal is a value in a condition.
type Literal struct {
	Text   string `json:"text"`
	Number bool   `json:"number,omitempty"` // compare by value, not bytewise
	// In an untyped column, a point in time or a truth value has several spellings.
	Instant bool `json:"instant,omitempty"`
	Boolean bool `json:"boolean,omitempty"`

	at       time.Time // of an instant
	key      []byte    // of a number; see decimal.AppendKey
	clock    []byte    // of a time of day, as the type time spells it
	bare     bool      // it was written without quotes
	accented bool      // Unicode has several ways to encode it
}

var operators = []string{"=", "!=", "<", "<=", ">", ">=", "in", "not in", "is null", "is not null"}

// Numeric names a field whose values must be numbers or null.
type Numeric struct {
	Column string `json:"column"`
	Field  int    `json:"field"`
}

// Filter selects rows, and checks those that it keeps.
type Filter struct {
	Where []Condition `json:"where,omitempty"`
	// Numbers lets the reader of a file report a bad value before an aggregate does, because only
	// the reader knows its place.
	Numbers []Numeric `json:"numbers,omitempty"`

	width    int
	row      Row
	buf, key []byte
}

// Prepare validates the filter for rows of the given width. It must precede Keep.
func (f *Filter) Prepare(width int) error {
	f.width = width
	err := CheckFields(width)
	for _, n := range f.Numbers {
		err = errors.Join(err, CheckFields(width, n.Field))
	}
	for n, c := range f.Where {
		err = errors.Join(err, CheckFields(width, c.Field))
		if !slices.Contains(operators, c.Op) || strings.ContainsAny(c.Op, "<=>") && len(c.Values) != 1 {
			return fmt.Errorf("%q with %d values is not a condition", c.Op, len(c.Values))
		}
		if c.ordersText() && !looksNumeric([]byte(c.Values[0].Text)) {
			f.Where[n].words = &Doubt{Column: c.Column, Field: c.Field, Use: Compared}
		}
		for i, v := range c.Values {
			clock, ok := Time.appendValue(nil, []byte(v.Text))
			if ok {
				c.Values[i].clock = clock
			}
			c.Values[i].accented = norm.NFC.String(v.Text) != norm.NFD.String(v.Text)
			if c.Values[i].key, ok = decimal.AppendKey(nil, []byte(v.Text)); v.Number && !ok {
				return fmt.Errorf("%.40q is not a number", v.Text)
			}
			if c.Values[i].at, ok = parseInstant([]byte(v.Text)); v.Instant && !ok {
				return fmt.Errorf("%.40q is not a date or timestamp", v.Text)
			}
		}
	}
	return err
}

// Keep reports whether a line meets all conditions.
func (f *Filter) Keep(line []byte) (bool, error) {
	if len(f.Where)+len(f.Numbers) == 0 {
		return true, nil
	}
	if err := f.row.Split(line, f.width); err != nil {
		return false, err
	}
	for i := range f.Where {
		if ok, err := f.test(&f.Where[i]); !ok {
			return false, err
		}
	}
	for _, n := range f.Numbers {
		if field := f.row[n.Field]; len(field) > 0 && !decimal.Valid(field) {
			return false, notNumber(n.Column, field)
		}
	}
	return true, nil
}

// Warnings returns the warnings that Keep can raise.
func (f *Filter) Warnings() (out []Warning) {
	for _, c := range f.Where {
		out = append(out, Warning{Raised: c.doubted, Text: comparedAsText(c.Column)})
		out = append(out, Warning{Raised: c.padded, Text: fmt.Sprintf("column %q has values that do not equal the condition's "+
			"only because of blanks around them: for CSV, set trim: true", c.Column)})
		out = append(out, Warning{Raised: c.decomposed, Text: fmt.Sprintf("column %q has values that do not equal the condition's "+
			"only because their accents are encoded differently: convert both to Unicode NFC", c.Column)})
	}
	return out
}

// Doubts returns the doubts that only all rows can settle.
func (f *Filter) Doubts() (out []*Doubt) {
	for _, c := range f.Where {
		if c.words != nil {
			out = append(out, c.words)
		}
	}
	return out
}

func comparedAsText(column string) string {
	return fmt.Sprintf("where compared values of column %q as text, "+
		"although they look like numbers or dates: write the condition's value as -1234.5 or 2024-12-31, without quotes; %s; "+
		"if text is intended, quote the value and give the column the type text", column, typesRemedy)
}

func notNumber(column string, field []byte) error {
	return fmt.Errorf("column %q: %.40q is not a number such as -1234.5: correct it, or drop such rows first with where; %s",
		column, Unescape(new([]byte), field), typesRemedy)
}

func (f *Filter) test(c *Condition) (bool, error) {
	field := f.row[c.Field]
	if len(field) == 0 || c.Op == "is null" {
		return len(field) == 0 && c.Op == "is null", nil
	}
	text := Unescape(&f.buf, field)
	switch c.Op {
	case "is not null":
		return true, nil
	case "=", "in", "!=", "not in":
		found := slices.ContainsFunc(c.Values, func(v Literal) bool {
			order, ok := f.compare(c, text, &v)
			switch {
			case len(text) > len(v.Text) && string(bytes.TrimSpace(text)) == v.Text:
				c.padded = true
			case !ok, v.Boolean:
				c.doubt(text)
			case v.Instant && !isDate(text):
				c.doubt(text)
			case order != 0 && v.accented && !c.decomposed:
				c.decomposed = norm.NFC.String(v.Text) == string(norm.NFC.Bytes(text))
			}
			return ok && order == 0
		})
		return found == (c.Op == "=" || c.Op == "in"), nil
	}
	order, ok := f.compare(c, text, &c.Values[0])
	if c.Untyped {
		c.doubt(text)
	} else if c.words != nil {
		c.words.seeCompared(text)
	}
	switch {
	case !ok:
		return false, notNumber(c.Column, field)
	case isDate([]byte(c.Values[0].Text)) && !isDate(text):
		if farDate.Match(text) {
			return (text[0] == '-') == (c.Op[0] == '<'), nil
		}
		return false, fmt.Errorf("column %q: %.40q is not a date such as 2024-12-31, so it cannot be compared with one: %s", c.Column, text, typesRemedy)
	}
	return c.accepts(order), nil
}

// compare compares text with v. It returns false if only v is a number.
func (f *Filter) compare(c *Condition, text []byte, v *Literal) (order int, ok bool) {
	if v.Instant && max(len(text), len(v.Text)) > len(DateLayout) { // two dates compare bytewise
		if at, ok := parseInstant(text); ok {
			return at.Compare(v.at), true
		}
		if !c.doubted && isDate(text) {
			c.doubted = new(forms).seeMoment(text) // its time has a form such as 9:30 PM
		}
	}
	if v.Boolean && bytes.EqualFold(text, []byte(v.Text)) {
		return 0, true
	}
	if !v.Number {
		order = bytes.Compare(text, []byte(v.Text))
		if v.clock != nil && !c.doubted {
			c.doubted = f.timeDisagrees(c, text, v, order)
		}
		return order, true
	}
	f.key, ok = decimal.AppendKey(f.key[:0], text)
	return bytes.Compare(f.key, v.key), ok
}

// timeDisagrees reports whether a condition on a time of day has another outcome by value than it
// has as text, as for 9:45 > 10:00 or 10:00:00 = 10:00. Order is the result of comparing the text.
func (f *Filter) timeDisagrees(c *Condition, text []byte, v *Literal, order int) bool {
	clock, ok := cutClock(text)
	if !ok || len(clock.minutes) == 0 {
		return false
	}
	if clock.isTwelveHour() {
		return true
	}
	isAligned := len(clock.hour) == strings.IndexByte(v.Text, ':')
	common := min(len(text), len(v.Text))
	if isAligned && string(text[:common]) != v.Text[:common] { // a digit decides
		return false
	}
	if f.key, ok = Time.appendValue(f.key[:0], text); !ok {
		return false
	}
	return c.accepts(bytes.Compare(f.key, v.clock)) != c.accepts(order)
}

// accepts reports whether a field that compares with a value in this way meets the operator.
func (c *Condition) accepts(order int) bool {
	switch {
	case !c.orders():
		return (order == 0) == (c.Op == "=" || c.Op == "in")
	case order == 0:
		return strings.HasSuffix(c.Op, "=")
	}
	return order < 0 == (c.Op[0] == '<')
}
