package termtext

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Logs and the names of jobs, nodes and files come from other users. Terminals interpret control
// characters in such text, which can move the cursor, change colors or reorder letters, and so
// forge output.

// Escape replaces terminal control characters with JSON escapes such as \u001b, so escaped JSON
// keeps its meaning. Invalid UTF-8 becomes \xff. Newlines and tabs are kept.
func Escape(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[i])
		case r == '\r' && strings.HasPrefix(s[i+size:], "\n"): // drop the CR of a CRLF
		case r != '\n' && r != '\t' && isControl(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteString(s[i : i+size])
		}
		i += size
	}
	return b.String()
}

// isControl reports whether a terminal interprets r instead of showing it. That holds for control
// characters, line separators and bidirectional marks.
func isControl(r rune) bool {
	switch {
	case r < ' ', 0x7f <= r && r < 0xa0:
		return true
	case r == 0x061c, r == 0x200e, r == 0x200f, 0x2028 <= r && r <= 0x202e, 0x2066 <= r && r <= 0x2069:
		return true
	}
	return false
}

// Printable escapes s for use within one line, including newlines and tabs. Use it for pipes too,
// where a newline in a name would split a table row.
func Printable(s string) string {
	return oneLine.Replace(Escape(s))
}

var oneLine = strings.NewReplacer("\n", `\n`, "\t", `\t`)
