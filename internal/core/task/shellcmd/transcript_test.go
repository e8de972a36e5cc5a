package shellcmd

import (
	"fmt"
	"strings"
	"testing"
)

func TestExcerpt(t *testing.T) {
	for _, c := range []struct{ log, command, reason, stderr string }{
		{"$ false\n(exit status 1)\n", "false", "exit status 1", ""},
		{"$ cat x\nfirst\n  last  \n\n(signal 9)\n", "cat x", "signal 9", "last"},
		{"$ a\nb\n(exit status 2)\n", "a\nb\n", "exit status 2", ""},
		{"$ a\n10%\r\x1b[31mError\n\x1b[0m\n(exit status 1)\n", "a", "exit status 1", "Error"},
		{"(the log is lost: no holder)\n", "false", "", ""},
		{"", "", "", ""},
	} {
		if reason, stderr := Excerpt(c.log, c.command); reason != c.reason || stderr != c.stderr {
			t.Errorf("%q: got %q and %q, want %q and %q", c.log, reason, stderr, c.reason, c.stderr)
		}
	}
}

func TestExcerptReadsTranscript(t *testing.T) {
	var log strings.Builder
	w := &Transcript{W: &log, Command: "a\nb"}
	fmt.Fprint(w, "first\nlast")
	w.End(&Outcome{Exit: 3})
	if reason, stderr := Excerpt(log.String(), w.Command); reason != "exit status 3" || stderr != "last" {
		t.Errorf("%q: got %q and %q", &log, reason, stderr)
	}
}
