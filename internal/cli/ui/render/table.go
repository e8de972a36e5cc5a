package render

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/meshnode/meshnode/internal/base/termtext"
)

// JSON writes v as one indented document.
func JSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// JSONLine writes v as one line.
func JSONLine(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// Table writes rows in aligned columns; the first row is the heading.
func Table(w io.Writer, rows [][]string) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			row[i] = termtext.Printable(cell)
		}
		fmt.Fprintln(t, strings.Join(row, "\t"))
	}
	return t.Flush()
}

// OrDash returns s, or "-" if s is empty.
func OrDash(s string) string { return cmp.Or(s, "-") }

// LastColumnIf returns rows, without their last column unless shown is set.
func LastColumnIf(shown bool, rows [][]string) [][]string {
	if !shown {
		for i, row := range rows {
			rows[i] = row[:len(row)-1]
		}
	}
	return rows
}

// Facts is a table of labels and values.
type Facts [][]string

// Add adds a row for each of the values that is not empty.
func (f *Facts) Add(label string, values ...string) {
	for _, v := range values {
		if v != "" {
			*f = append(*f, []string{label, v})
		}
	}
}
