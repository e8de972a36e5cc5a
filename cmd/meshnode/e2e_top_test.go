//go:build e2e

package main_test

import (
	"strings"
	"testing"
)

// TestTopNamesFailedCommands checks that a node that ran none of a job's commands describes those
// that failed, and reports the load of both machines.
func TestTopNamesFailedCommands(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--allow-exec", "--join", a.invite())
	m.meets(a, b)
	if _, errout, status := a.run("each", "test {} = good || { echo first >&2; echo cannot read {} >&2; exit 3; }", ":::", "good", "bad one"); status != 1 {
		t.Fatalf("each exited with status %d:\n%s", status, errout)
	}
	const want = "failed on b: bad one (exit status 3): cannot read bad one"
	eventually(t, "top shows "+want, func() bool {
		out := a.must("top")
		return strings.Contains(out, want) && strings.Count(out, "%") == 2 && strings.Index(out, "JOB") < strings.Index(out, "NODE")
	})
}
