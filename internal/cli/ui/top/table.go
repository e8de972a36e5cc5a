package top

import (
	"fmt"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

const (
	// gap indents a note.
	gap = render.Gap
	// maxNoteLines bounds the lines over which a note is wrapped.
	maxNoteLines = 2
	// minTableLines holds the titles, one entry and the count of the others.
	minTableLines = 3
)

// entry is a row of a table, with the notes below it.
type entry struct {
	cells  []string // one for each column
	notes  []note   // the most important first
	failed bool     // the row is red
	ended  bool     // it gives way to the entries that have not
}

// note is a remark that spans all columns.
type note struct {
	text    string
	failed  bool // it is red
	routine bool // it reports progress, and gives way to the notes that explain a wait or a failure
}

// table fits entries to a screen.
type table struct {
	columns []render.Column
	entries []entry // those that have ended come last
	empty   string  // if set, replaces the table
	width   int
	color   bool
}

// height returns the number of lines that the whole table takes.
func (t table) height() int {
	lines := 1 + len(t.entries)
	for _, e := range t.entries {
		for _, n := range e.notes {
			lines += len(t.wrap(n))
		}
	}
	return lines
}

// lines renders the table in at most height lines. If entries are left out, the last line counts them.
func (t table) lines(height int) []string {
	if height <= 0 {
		return nil
	}
	if t.empty != "" {
		return []string{render.Cut(t.empty, t.width)}
	}
	shown := t.choose(height - 1)
	if len(shown) < len(t.entries) {
		shown = t.choose(height - 2)
	}
	cells := make([][]string, len(shown))
	for i, e := range shown {
		cells[i] = e.cells
	}
	rows := render.Fit(t.columns, cells, t.width)
	lines := []string{rows[0]}
	for i, e := range shown {
		lines = append(lines, t.paint(rows[i+1], e.failed))
		for _, n := range e.notes {
			for _, line := range t.wrap(n) {
				lines = append(lines, t.paint(line, n.failed))
			}
		}
	}
	if left := len(t.entries) - len(shown); left > 0 {
		lines = append(lines, render.Cut(fmt.Sprintf("and %d more", left), t.width))
	}
	return lines[max(0, len(lines)-height):]
}

// choose returns the first entries, with those of their notes that fit into room lines. Lines go first to the rows
// that have not ended, then to their first notes, routine ones last, then to the ended rows with theirs, and last to
// further notes.
func (t table) choose(room int) (shown []entry) {
	addRow := func(e entry) {
		e.notes = nil
		shown = append(shown, e)
		room--
	}
	addNote := func(i int) bool {
		all, n := t.entries[i].notes, len(shown[i].notes)
		if n == len(all) || len(t.wrap(all[n])) > room {
			return false
		}
		shown[i].notes = all[:n+1]
		room -= len(t.wrap(all[n]))
		return true
	}
	addNoteToEach := func() (added bool) {
		for i := range shown {
			if addNote(i) {
				added = true
			}
		}
		return added
	}
	for _, e := range t.entries {
		if !e.ended && room > 0 {
			addRow(e)
		}
	}
	for _, routine := range []bool{false, true} {
		for i := range shown {
			if notes := t.entries[i].notes; len(notes) > 0 && notes[0].routine == routine {
				addNote(i)
			}
		}
	}
	for _, e := range t.entries {
		if e.ended && room > 0 {
			addRow(e)
			addNote(len(shown) - 1)
		}
	}
	for addNoteToEach() {
	}
	return shown
}

// wrap returns the lines of a note.
func (t table) wrap(n note) []string {
	text := gap + termtext.Printable(n.text)
	var lines []string
	for len(lines) < maxNoteLines-1 && ansi.StringWidth(text) > t.width {
		line := ansi.Truncate(text, t.width, "")
		if space := strings.LastIndexByte(line, ' '); space > len(line)/2 {
			line = line[:space]
		}
		lines = append(lines, line)
		text = gap + gap + strings.TrimLeft(strings.TrimPrefix(text, line), " ")
	}
	return append(lines, render.Cut(text, t.width))
}

func (t table) paint(line string, failed bool) string {
	if failed && t.color {
		return ansi.Style{}.ForegroundColor(ansi.Red).Styled(line)
	}
	return line
}
