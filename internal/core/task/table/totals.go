package table

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
)

// python/meshnode/_sql/totals.py has the same rule as this file.

const totalsLabel = `(?i:(grand )?totals?|sum):?`

var (
	isTotalsLabel = regexp.MustCompile(`^` + totalsLabel + `$`).MatchString
	// MayEndWithTotals reports whether the end of a CSV file has a last row that begins as a row of totals does.
	MayEndWithTotals = regexp.MustCompile(`[\r\n][,;|\t "]*` + totalsLabel + `[" ]*[,;|\t][^\r\n]*[,;|"\s]*$`).Match
)

// readings convert numbers with a decimal point, and with a decimal comma, to the plain form.
var readings = [...]*strings.Replacer{strings.NewReplacer(",", ""), strings.NewReplacer(".", "", ",", ".")}

// sumTolerance is the relative error that a sum of floats may have.
const sumTolerance = 1e-9

// Totals recognizes a row of totals: a last row that begins with a word such as Total, and has the sum of a column of
// two or more rows. The word alone may be a name.
type Totals struct {
	last []string
	rows int                      // above the last
	sums [][len(readings)]float64 // of those rows, by column
}

// Add adds the next row, and keeps it.
func (t *Totals) Add(row []string) {
	for i, field := range t.last {
		if i == len(t.sums) {
			t.sums = append(t.sums, [len(readings)]float64{})
		}
		for j, reading := range readings {
			t.sums[i][j] += numberOrZero(reading.Replace(field))
		}
	}
	if t.last != nil {
		t.rows++
	}
	t.last = row
}

// Row returns the last row if it is one of totals, and otherwise nil.
func (t *Totals) Row() []string {
	if t.rows < 2 || TotalsLabel(t.last) < 0 {
		return nil
	}
	for i, field := range t.last[:min(len(t.last), len(t.sums))] {
		for j, reading := range readings {
			total := numberOrZero(reading.Replace(field))
			if math.Abs(total-t.sums[i][j]) < sumTolerance*math.Abs(total) {
				return t.last
			}
		}
	}
	return nil
}

// TotalsLabel returns the index of a row's first value if that is a word such as Total, and otherwise -1.
func TotalsLabel(row []string) int {
	at := slices.IndexFunc(row, func(field string) bool { return strings.TrimSpace(field) != "" })
	if at < 0 || !isTotalsLabel(strings.TrimSpace(row[at])) {
		return -1
	}
	return at
}

func numberOrZero(field string) float64 {
	text := strings.TrimSpace(field)
	if !decimal.Valid([]byte(text)) {
		return 0
	}
	n, _ := strconv.ParseFloat(text, 64) // one that is too large is infinite, and equals no sum
	return n
}
