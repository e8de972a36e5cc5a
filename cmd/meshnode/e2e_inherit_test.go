//go:build e2e

package main_test

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestOpenJobKeepsTheFilesOfItsDependencies removes a direct and an indirect dependency of a job that still
// waits for a third one. The model is too large to travel in a receipt.
func TestOpenJobKeepsTheFilesOfItsDependencies(t *testing.T) {
	m, dir := newMachine(t), t.TempDir()
	a := m.start("a", "--allow-exec", "--log-level", "info")
	gate := filepath.Join(dir, "gate")
	submit := func(args ...string) string { return a.expect(dir, 0, "", append([]string{"submit"}, args...)...) }
	write(t, filepath.Join(dir, "model"), "stale\n")

	train := submit("--return", "model", "--", "(echo trained; head -c 3000000 /dev/urandom) >model")
	a.must("job", "wait", train)
	middle := submit("--after", train, "--return", "notes", "--", "echo checked >notes")
	a.must("job", "wait", middle)
	slow := submit("--", "until [ -e "+gate+" ]; do sleep 0.1; done")
	last := submit("--after", middle, "--after", slow, "--file", "model", "--", "echo $(head -n 1 model) $(cat notes)")
	a.tells("job=" + last + " dependencies=2")

	a.must("job", "rm", train)
	a.must("job", "rm", middle)
	a.must("gc", "--all")
	a.kill()
	a = m.start("a", "--allow-exec", "--log-level", "info")
	a.must("gc", "--all")
	write(t, gate, "")
	a.must("job", "wait", last)
	wantText(t, "the inherited files", strings.TrimSpace(a.must("job", "result", last)), "trained checked")

	eventually(t, "the end of the job frees the model", func() bool {
		a.must("gc", "--all")
		var status struct{ Bytes int64 }
		a.json(&status, "status")
		return status.Bytes < 1<<20
	})
}
