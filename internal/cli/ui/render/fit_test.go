package render

import (
	"strings"
	"testing"

	"github.com/charmbracelet/x/ansi"
)

func TestFit(t *testing.T) {
	columns := []Column{{Title: "NAME"}, {Title: "FIRST", Dispensable: 2}, {Title: "SECOND", Dispensable: 1}, {Title: "WHY"}}
	rows := [][]string{{strings.Repeat("名", 40), "a\x1b[2J", "b", strings.Repeat("why ", 40)}}
	for width, want := range map[int]string{120: "NAME FIRST SECOND WHY", 55: "NAME SECOND WHY", 45: "NAME WHY", 10: "NAME ..."} {
		lines := Fit(columns, rows, width)
		if got := strings.Join(strings.Fields(lines[0]), " "); got != want {
			t.Errorf("width %d: got the titles %q, want %q", width, got, want)
		}
		if ansi.StringWidth(lines[1]) > width || strings.Contains(lines[1], "\x1b") {
			t.Errorf("width %d: got the row %q", width, lines[1])
		}
	}
}
