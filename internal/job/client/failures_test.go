package client

import "testing"

func TestFailureIn(t *testing.T) {
	for _, c := range []struct{ log, command, reason, stderr string }{
		{"$ false\n(exit status 1)\n", "false", "exit status 1", ""},
		{"$ cat x\nfirst\n  last  \n\n(signal 9)\n", "cat x", "signal 9", "last"},
		{"$ a\nb\n(exit status 2)\n", "a\nb\n", "exit status 2", ""},
		{"(the log is lost: no holder)\n", "false", "", ""},
		{"", "", "", ""},
	} {
		if reason, stderr := failureIn(c.log, c.command); reason != c.reason || stderr != c.stderr {
			t.Errorf("%q: got %q and %q, want %q and %q", c.log, reason, stderr, c.reason, c.stderr)
		}
	}
}
