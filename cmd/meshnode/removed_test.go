//go:build e2e

package main_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestRemovedNodeExitStatus checks that a removed node exits, then and on its next start, with a
// status that the service's systemd unit does not restart.
func TestRemovedNodeExitStatus(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	m.meets(a, b)
	unit, err := os.ReadFile(filepath.Join("..", "..", "internal", "cli", "node", "service", "systemd.go"))
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^RestartPreventExitStatus=(.*)$`).FindSubmatch(unit)
	if line == nil {
		t.Fatal("the service's unit lacks RestartPreventExitStatus")
	}
	final := strings.Fields(string(line[1]))
	ends := func(p *process) {
		t.Helper()
		select {
		case <-p.exited:
		case <-time.After(waitTimeout):
			t.Fatal("the removed node did not exit")
		}
		if status := p.cmd.ProcessState.ExitCode(); status != 3 || !slices.Contains(final, strconv.Itoa(status)) {
			t.Errorf("the removed node exited with %s, want 3 and one of the unit's %s", p.cmd.ProcessState, final)
		}
	}
	a.must("member", "remove", b.id())
	ends(b)
	for _, command := range []string{"status", "doctor"} {
		out, errout, status := b.run(command)
		if text := out + errout; status != 1 || !strings.Contains(text, "this node was removed from the mesh by a") || strings.Contains(text, "start\n") {
			t.Errorf("%s of the removed node exited with %d: %s", command, status, text)
		}
	}
	ends(m.launch("", "b", "--listen", "/ip4/127.0.0.1/tcp/0"))
	log, err := os.ReadFile(b.log)
	if err != nil || strings.Count(string(log), "this node was removed from the mesh by a") != 2 {
		t.Errorf("the log does not name the remover twice (%v):\n%s", err, log)
	}
	if out, errout, status := a.run("member", "remove", b.id()); status != 1 {
		t.Errorf("a second removal exited with %d: %s%s", status, out, errout)
	}
}
