package subprocess

import (
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

// transcript writes a command's entry in the task's log: its text, its standard error and how it
// failed. A command that succeeds silently gets no entry.
type transcript struct {
	w       io.Writer
	command string

	mu      sync.Mutex
	begun   bool
	midLine bool // the last write ended without a newline
}

// Write logs the command's standard error.
func (t *transcript) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(b) == 0 {
		return 0, nil
	}
	t.begin()
	t.midLine = b[len(b)-1] != '\n'
	return t.w.Write(b)
}

func (t *transcript) begin() {
	if !t.begun {
		t.begun = true
		fmt.Fprintf(t.w, "$ %s\n", strings.TrimRight(t.command, "\n"))
	}
}

// end logs the command's failure, if any.
func (t *transcript) end(e *shellcmd.Outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !e.Failed() {
		return
	}
	if t.begin(); t.midLine {
		fmt.Fprintln(t.w)
	}
	fmt.Fprintf(t.w, "(%s)\n", e.Text())
}
