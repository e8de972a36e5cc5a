//go:build e2e

package main_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestStop stops nodes with Ctrl-C. Data with a single copy moves to another node. If no node has
// room, the data is listed, and is available again after a restart.
func TestStop(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	file := filepath.Join(m.dir, "file")
	content := bytes.Repeat([]byte("only here\n"), 100_000)
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	cid := strings.TrimSpace(a.must("add", file)) // a is still alone
	b := m.start("b", "--join", a.invite(), "--store-quota", "1")
	m.meets(a, b)
	a.interrupt()
	if log, err := os.ReadFile(a.log); err != nil || !strings.Contains(string(log), "unavailable until this node restarts: 1 file or result, 976.6 KiB: "+cid) {
		t.Errorf("the node did not list the data that only it holds: %v\n%s", err, log)
	}

	a = m.start("a")
	c := m.start("c", "--join", a.invite())
	m.meets(a, b, c)
	a.interrupt()
	if got := b.must("cat", cid); got != string(content) {
		t.Errorf("after its only holder was ended the file has %d bytes, want %d", len(got), len(content))
	}
	if _, errout, status := c.run("start", "--stop-timeout", "-1s"); status != 2 || !strings.Contains(errout, "--stop-timeout") {
		t.Errorf("a negative timeout exits with %d: %s", status, errout)
	}
}

// TestStopSaysThatItCutAGraceShort stops a node whose script needs longer than the node allows.
func TestStopSaysThatItCutAGraceShort(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite(), "--allow-exec", "--stop-timeout", "2s")
	m.meets(a, b)
	ready := filepath.Join(m.dir, "ready")
	job := strings.TrimSpace(a.must("submit", "--grace", "120", "--", `trap "" TERM; : >`+ready+`; sleep 1000`))
	eventually(t, "the script starts", func() bool {
		_, err := os.Stat(ready)
		return err == nil
	})

	_, report, status := b.run("stop")

	for _, want := range []string{"killed a script of job " + job, "--grace of 2m0s", "--stop-timeout 2m8s"} {
		if status != 0 || !strings.Contains(report, want) {
			t.Errorf("stop exits with %d, and its report lacks %q:\n%s", status, want, report)
		}
	}
	if log := a.must("job", "logs", job); !strings.Contains(log, "of its grace period of 2m0s") {
		t.Errorf("the job's log does not say that the script was killed early:\n%s", log)
	}
}
