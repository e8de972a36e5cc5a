package table

import (
	"bytes"
	"regexp"

	"github.com/meshnode/meshnode/internal/dataflow/decimal"
)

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
			if _, zone := cutZone(field); d.zone == nil {
				d.zone = bytes.Clone(zone)
			} else if zone != nil && !bytes.Equal(zone, d.zone) {
				_, d.local = parseInstant(field)
			}
		}
	}
}

// Raised reports whether the column mixes numbers with text, mixes time zones, or has numbers or
// dates in a format that compares as text.
func (d *Doubt) Raised() bool { return d.local || d.numbers && d.texts > 0 }
