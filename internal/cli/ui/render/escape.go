// Package render formats values for the command line: tables, JSON, node names, job and peer
// states, and untrusted text that must not control the terminal.
//
// The functions are safe for concurrent use.
package render

import (
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/meshnode/meshnode/internal/base/termtext"
)

// TerminalWriter is a writer that escapes everything written to a terminal.
type TerminalWriter struct{ W io.Writer }

// Write implements io.Writer.
func (t *TerminalWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(t.W, termtext.Escape(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Indent indents untrusted lines so that they cannot pass for log headings or hints.
func Indent(text string) string {
	return "  " + strings.ReplaceAll(strings.TrimRight(text, "\n"), "\n", "\n  ")
}

// LastDrawn reduces each line that carriage returns redraw, such as a progress bar, to its last visible state.
func LastDrawn(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		for state := range strings.SplitSeq(line, "\r") {
			if strings.TrimSpace(state) != "" {
				lines[i] = state
			}
		}
	}
	return strings.Join(lines, "\n")
}

// IsTerminal reports whether stream is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// IsInteractive reports whether f is a terminal that supports cursor movement.
func IsInteractive(f *os.File) bool {
	return IsTerminal(f) && os.Getenv("TERM") != "dumb"
}
