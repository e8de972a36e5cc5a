package shellcmd

import (
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/base/termtext"
)

// Transcript writes a command's entry in the task's log: its text, its standard error and how it
// failed. A command that succeeds silently gets no entry.
type Transcript struct {
	W       io.Writer
	Command string

	mu      sync.Mutex
	begun   bool
	midLine bool // the last write ended without a newline
}

// Write logs the command's standard error.
func (t *Transcript) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(b) == 0 {
		return 0, nil
	}
	t.begin()
	t.midLine = b[len(b)-1] != '\n'
	return t.W.Write(b)
}

func (t *Transcript) begin() {
	if !t.begun {
		t.begun = true
		fmt.Fprintf(t.W, "$ %s\n", strings.TrimRight(WithoutShims(t.Command), "\n"))
	}
}

// End logs the command's failure, if any.
func (t *Transcript) End(e *Outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !e.Failed() {
		return
	}
	t.begin()
	if t.midLine {
		fmt.Fprintln(t.W)
	}
	fmt.Fprintf(t.W, "(%s)\n", e.Text())
}

// Excerpt returns, for display, how a command failed and the last line of its standard error. It reads
// them from the command's Transcript, because its report may be large or already collected.
func Excerpt(log, command string) (reason, stderr string) {
	lines := strings.Split(strings.TrimRight(log, "\n"), "\n")
	last := len(lines) - 1
	if last == 0 || !strings.HasPrefix(lines[last], "(") || !strings.HasSuffix(lines[last], ")") {
		return "", ""
	}
	reason = Abbreviate(lines[last][1 : len(lines[last])-1])
	if !strings.HasPrefix(log, "$ "+readShims) { // workers of earlier releases log the whole command
		command = WithoutShims(command)
	}
	first := min(last, 1+strings.Count(strings.TrimRight(command, "\n"), "\n"))
	return reason, Abbreviate(termtext.LastLine(strings.Join(lines[first:last], "\n")))
}
