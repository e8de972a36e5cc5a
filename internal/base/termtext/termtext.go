// Package termtext makes untrusted text safe to display. [Plain] drops what a program wrote to control a terminal,
// and [Escape] shows it instead.
//
// The results are valid UTF-8, without escape sequences. The functions are safe for concurrent use.
package termtext

import (
	"iter"
	"strings"
	"unicode"

	"github.com/charmbracelet/x/ansi"
)

// Plain returns all lines of some output. Of a line that was redrawn, such as a progress bar, it keeps the last
// state that has text.
func Plain(output string) string {
	lines := strings.Split(output, "\n")
	for i, line := range lines {
		lines[i] = ""
		for state := range backward(line) {
			lines[i] = state
			break
		}
	}
	return strings.Join(lines, "\n")
}

// LastLine returns the last line that has text, trimmed and without tabs. Each state of a progress bar counts as a
// line.
func LastLine(output string) string {
	return LastLineFunc(output, func(string) bool { return true })
}

// LastLineFunc is like LastLine, but considers only the lines that accept reports true for.
func LastLineFunc(output string, accept func(line string) bool) string {
	for line := range backward(output) {
		line = strings.TrimSpace(strings.ReplaceAll(line, "\t", " "))
		if accept(line) {
			return line
		}
	}
	return ""
}

// backward yields the lines and their earlier states that have text, from the last to the first.
func backward(output string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := output; rest != ""; {
			start := strings.LastIndexAny(rest, "\r\n") + 1
			line := ansi.Strip(strings.ToValidUTF8(rest[start:], "?"))
			line = strings.Map(visible, line)
			if strings.TrimSpace(line) != "" && !yield(line) {
				return
			}
			rest = rest[:max(0, start-1)]
		}
	}
}

// visible maps white space other than a tab to a blank, and drops control and formatting characters.
func visible(r rune) rune {
	switch {
	case r == '\t':
		return r
	case unicode.IsSpace(r):
		return ' '
	case unicode.In(r, unicode.Cc, unicode.Cf):
		return -1
	}
	return r
}
