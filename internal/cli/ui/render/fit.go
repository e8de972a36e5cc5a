package render

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
	"golang.org/x/term"

	"github.com/meshnode/meshnode/internal/base/termtext"
)

const (
	// Gap separates two columns.
	Gap = "  "
	// A cell takes at most a cellShare-th of the screen, but may always have minCellWidth characters.
	cellShare    = 4
	minCellWidth = 20
)

// Column is a column of a table on a screen. If that is too narrow, the most dispensable column is left out.
type Column struct {
	Title       string
	Dispensable int // 0 if it must stay
}

// Width returns the columns of a terminal, or 0 if f is not a terminal or has no size.
func Width(f *os.File) int {
	columns, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return columns
}

// Fit returns the line of the titles and one for each row, none of them wider than width. It escapes the cells and
// shortens long ones. The last column may use the rest of its line.
func Fit(columns []Column, rows [][]string, width int) []string {
	table := [][]string{Map(columns, func(c Column) string { return c.Title })}
	for _, row := range rows {
		table = append(table, Map(row, termtext.Printable))
	}
	limit := max(minCellWidth, width/cellShare)
	widths := make([]int, len(columns))
	for _, row := range table {
		for i, cell := range row {
			widths[i] = max(widths[i], min(limit, ansi.StringWidth(cell)))
		}
	}

	kept := fitting(columns, widths, width)
	return Map(table, func(row []string) string {
		var line strings.Builder
		for _, i := range kept[:len(kept)-1] {
			cell := Cut(row[i], widths[i])
			line.WriteString(cell + strings.Repeat(" ", widths[i]-ansi.StringWidth(cell)) + Gap)
		}
		line.WriteString(row[kept[len(kept)-1]])
		return Cut(strings.TrimRight(line.String(), " "), width)
	})
}

// fitting returns the indexes of the columns that are shown, given the widths of all. It keeps at least one.
func fitting(columns []Column, widths []int, room int) (kept []int) {
	total := -len(Gap)
	for i, width := range widths {
		kept = append(kept, i)
		total += width + len(Gap)
	}
	for total > room && len(kept) > 1 {
		least := slices.MaxFunc(kept, func(a, b int) int { return cmp.Compare(columns[a].Dispensable, columns[b].Dispensable) })
		if columns[least].Dispensable == 0 {
			break
		}
		kept = slices.DeleteFunc(kept, func(i int) bool { return i == least })
		total -= widths[least] + len(Gap)
	}
	return kept
}

// Cut truncates text to a width, and marks that.
func Cut(text string, width int) string { return ansi.Truncate(text, width, "...") }
