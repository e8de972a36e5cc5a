//go:build e2e

package main_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/cli/node/daemon"
)

const onLoopback = "--listen=/ip4/127.0.0.1/tcp/0"

// unstarted returns a node for a command to start in the background. It is killed after the test.
func (m *machine) unstarted(name string) *process {
	p := &process{t: m.t, name: name, bin: m.bin, home: filepath.Join(m.dir, name)}
	m.t.Cleanup(func() {
		if pid := p.pid(); pid != 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may be exiting
			eventually(m.t, "node "+name+" exits", func() bool { return p.pid() == 0 })
		}
	})
	return p
}

// pid returns the ID of the node's process, or 0 if it is not running.
func (p *process) pid() int {
	running, err := daemon.Running(p.home)
	if err != nil {
		p.t.Fatal(err)
	}
	if running == nil {
		return 0
	}
	return running.PID
}

// fails checks that a command exits with a status and prints an error that contains text.
func (p *process) fails(status int, text string, args ...string) {
	p.t.Helper()
	if _, errout, got := p.run(args...); got != status || !strings.Contains(errout, text) {
		p.t.Errorf("%v exited with status %d, want %d and %q:\n%s", args, got, status, text, errout)
	}
}

func TestDetachAndStop(t *testing.T) {
	m := newMachine(t)
	a, b := m.unstarted("a"), m.unstarted("b")
	a.fails(1, "no node is running", "stop")
	if out := a.must("start", "--detach", onLoopback, "--name", "a"); !strings.Contains(out, "a is up") || !strings.Contains(out, "meshnode.log") {
		t.Errorf("start printed no banner:\n%s", out)
	}
	token := a.invite() // no retry, because the node is ready
	b.must("start", "--detach", onLoopback, "--join", token)
	m.meets(a, b)
	if group, err := syscall.Getpgid(b.pid()); err != nil || group != b.pid() {
		t.Errorf("the node is in process group %d (%v), want its own", group, err)
	}
	if args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", b.pid())); strings.Contains(string(args), token) {
		t.Error("the token is in the node's command line")
	}

	if err := syscall.Kill(b.pid(), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	a.fails(0, "the list may be incomplete", "job", "ls")
	if b.must("stop"); b.pid() != 0 {
		t.Error("stop returned before the process exited")
	}
	eventually(t, "job ls warns of the offline member", func() bool {
		_, errout, _ := a.run("job", "ls")
		return strings.Contains(errout, "1 member offline")
	})
	a.must("add", filepath.Join(repoRoot, "LICENSE"))
	if _, errout, status := a.run("stop"); status != 0 || !strings.Contains(errout, "1 file or result") {
		t.Errorf("stop exited with status %d, and must report the data that only this node has:\n%s", status, errout)
	}
	if log, err := os.ReadFile(filepath.Join(a.home, "meshnode.log")); !strings.Contains(string(log), "a has left the mesh") {
		t.Errorf("the log lacks the node's last message (%v):\n%s", err, log)
	}
}

func TestDetachReportsFailure(t *testing.T) {
	m := newMachine(t)
	a, b := m.start("a"), m.unstarted("b")
	token := a.invite()
	a.must("stop") // of a node in the foreground
	b.fails(1, "joining", "start", "--detach", onLoopback, "--join", "nonsense")
	b.fails(1, "opening the log", "start", "--detach", onLoopback, "--join", token, "--log-file", m.dir)
	b.fails(1, "not ready within 1s", "start", "--detach", onLoopback, "--join", token, "--start-timeout", "1s")
	if b.pid() != 0 {
		t.Error("a node that was not ready in time is still running")
	}
}

// TestStopIgnoresReusedPID gives the PID of a node that has died to another process.
func TestStopIgnoresReusedPID(t *testing.T) {
	a := newMachine(t).unstarted("a")
	other := exec.Command("sleep", "600")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	stale, err := json.Marshal(daemon.Process{PID: other.Process.Pid})
	if err == nil {
		err = os.Mkdir(a.home, 0o700)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(a.home, "process.json"), stale, 0o600)
	}
	if err != nil {
		t.Error(err)
	}
	a.fails(1, "no node is running", "stop")
	_ = other.Process.Kill() // Wait reports the signal that came first
	if err := other.Wait(); err == nil || !strings.Contains(err.Error(), "killed") {
		t.Errorf("the other process ended with %v, want the test's own SIGKILL", err)
	}
}
