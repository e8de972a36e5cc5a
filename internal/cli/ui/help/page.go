package help

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

const (
	// maxWidth keeps the lines of a wide terminal readable.
	maxWidth = 110
	// minText is the least width to which text is wrapped, however narrow the terminal is.
	minText = 30
	margin  = "  "
)

// Style says how a page is laid out. The zero value is plain text with one line for each flag and
// command, which suits grep.
type Style struct {
	Width int // if positive, text is wrapped to this many columns
	Bold  bool
}

// StyleOf returns the style for an output.
func StyleOf(w io.Writer) Style {
	f, isFile := w.(*os.File)
	if !isFile {
		return Style{}
	}
	columns, _, err := term.GetSize(int(f.Fd()))
	if err != nil { // it is not a terminal
		return Style{}
	}
	return Style{Width: min(columns, maxWidth), Bold: os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"}
}

// list is a heading with names and their descriptions.
type list struct {
	title   string
	entries []entry
}

type entry struct{ name, text string }

func (l *list) add(name, text string) { l.entries = append(l.entries, entry{name, text}) }

// page is a text whose parts are separated by empty lines.
type page struct {
	Style
	strings.Builder
}

func (p *page) beginPart() {
	if p.Len() > 0 {
		p.WriteString("\n")
	}
}

func (p *page) heading(title string) {
	p.beginPart()
	if p.Bold {
		fmt.Fprintf(p, "\x1b[1m%s:\x1b[0m\n", title)
	} else {
		fmt.Fprintf(p, "%s:\n", title)
	}
}

// paragraphs adds prose. Indented lines are aligned by hand, and are never wrapped.
func (p *page) paragraphs(text string) {
	for paragraph := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		prose, aligned, hasAligned := strings.Cut("\n"+paragraph, "\n"+margin)
		var lines []string
		if prose = strings.TrimSpace(prose); prose != "" {
			lines = p.wrap(prose, 0)
		}
		if hasAligned {
			lines = append(lines, margin+aligned)
		}
		p.beginPart()
		p.WriteString(strings.Join(lines, "\n") + "\n")
	}
}

// block adds lines that are never wrapped, so that they can be copied.
func (p *page) block(title, text string) {
	p.heading(title)
	for line := range strings.SplitSeq(text, "\n") {
		p.WriteString(strings.TrimRight(margin+line, " ") + "\n")
	}
}

// lists adds those lists that have entries. All their descriptions start in one column.
func (p *page) lists(lists []list) {
	longest := 0
	for _, l := range lists {
		for _, e := range l.entries {
			longest = max(longest, len(e.name))
		}
	}
	column := len(margin) + longest + len(margin)
	for _, l := range lists {
		if len(l.entries) > 0 {
			p.heading(l.title)
		}
		for _, e := range l.entries {
			text := strings.Join(p.wrap(e.text, column), "\n"+strings.Repeat(" ", column))
			fmt.Fprintf(p, "%-*s%s\n", column, margin+e.name, text)
		}
	}
}

// wrap breaks a text that starts in a column into lines. It breaks only at spaces, so that flags
// and paths stay whole.
func (p *page) wrap(text string, column int) []string {
	if p.Width == 0 {
		return []string{text}
	}
	room := max(p.Width-column, minText)
	var lines []string
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) <= room {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
