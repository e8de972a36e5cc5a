//go:build e2e

package main_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// largeInput writes a file that is too large to be copied at once.
func largeInput(t *testing.T) (path, text string) {
	t.Helper()
	var b strings.Builder
	for i := range 1_000_000 {
		fmt.Fprintf(&b, "%07d\n", i)
	}
	path = filepath.Join(t.TempDir(), "lines")
	write(t, path, b.String())
	return path, b.String()
}

// attachedRun is a running command whose job copies a large file once a gate is opened.
type attachedRun struct {
	*exec.Cmd
	t                         *testing.T
	input, want, gate, errout string
	out                       bytes.Buffer
}

// startAttached returns when the command has said that its job depends on node p.
func startAttached(t *testing.T, p *process) *attachedRun {
	t.Helper()
	dir := t.TempDir()
	r := &attachedRun{t: t, gate: filepath.Join(dir, "gate"), errout: filepath.Join(dir, "stderr")}
	r.input, r.want = largeInput(t)
	stderr, err := os.Create(r.errout)
	if err != nil {
		t.Fatal(err)
	}
	defer stderr.Close()
	r.Cmd = r.command(p, r.input)
	r.Stdout, r.Stderr = &r.out, stderr
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	r.awaitLine("the job depends on this node")
	return r
}

func (r *attachedRun) command(p *process, input string) *exec.Cmd {
	wait := fmt.Sprintf("exec:for i in $(seq 3000); do [ -e %s ] && break; sleep 0.1; done; cat", r.gate)
	return exec.CommandContext(r.t.Context(), p.bin, "--dir", p.home, "run", "--name", "gated", "--map", wait, "--in", input, "--split", "1MiB")
}

func (r *attachedRun) said() string {
	text, _ := os.ReadFile(r.errout)
	return string(text)
}

func (r *attachedRun) awaitLine(text string) {
	r.t.Helper()
	eventually(r.t, "the command says: "+text, func() bool { return strings.Contains(r.said(), text) })
}

// finishOn lets the job run, and checks the result on another node.
func (r *attachedRun) finishOn(p *process) {
	r.t.Helper()
	write(r.t, r.gate, "")
	p.must("job", "wait", "gated")
	if got := p.must("job", "result", "gated"); got != r.want {
		r.t.Errorf("the result has %d bytes, want %d", len(got), len(r.want))
	}
}

func twoNodes(t *testing.T) (a, b *process) {
	t.Helper()
	m := newMachine(t)
	a = m.start("a", "--allow-exec")
	b = m.start("b", "--allow-exec", "--join", a.invite())
	m.meets(a, b)
	return a, b
}

func TestAttachedJobSurvivesOnceItIsSafe(t *testing.T) {
	a, b := twoNodes(t)
	r := startAttached(t, a)
	r.awaitLine("the job is now safe")
	a.kill()
	if err := r.Wait(); err == nil || !strings.Contains(r.said(), "the job continues on the other nodes") {
		t.Errorf("the command ended with %v:\n%s", err, r.said())
	}
	r.finishOn(b)
}

func TestAttachedJobLosesItsNodeEarly(t *testing.T) {
	a, _ := twoNodes(t)
	r := startAttached(t, a)
	a.kill()
	err := r.Wait()
	want := "may have run"
	if strings.Contains(r.said(), "now safe") { // the machine is so busy that the commit came first
		want = "the job continues"
	}
	if err == nil || r.out.Len() > 0 || !strings.Contains(r.said(), want) {
		t.Errorf("the command printed %d bytes and ended with %v:\n%s", r.out.Len(), err, r.said())
	}
}

func TestInterruptedCommandFreesItsInput(t *testing.T) {
	a, b := twoNodes(t)
	r := startAttached(t, a)
	if err := r.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := r.Wait(); r.ProcessState.ExitCode() != 130 {
		t.Errorf("the command ended with %v:\n%s", err, r.said())
	}
	write(t, r.input, "something else\n")
	r.finishOn(b)
}

func TestAttachedJobReplacesItsInput(t *testing.T) {
	a, _ := twoNodes(t)
	path, want := largeInput(t)
	a.must("run", "--map", "exec:tr 0 x", "--in", path, "--split", "1MiB", "--out", path)
	want = strings.ReplaceAll(want, "0", "x")
	if got := a.must("run", "--map", "exec:cat; : >"+path, "--in", path, "--split", "1MiB"); got != want {
		t.Errorf("got %d bytes, want %d", len(got), len(want))
	}
}

func TestAttachedJobContinuesOnALoneNodeAfterAStop(t *testing.T) {
	m := newMachine(t)
	a := m.start("a", "--allow-exec")
	input, want := largeInput(t)
	r := &attachedRun{t: t, want: want, gate: filepath.Join(m.dir, "gate")}
	r.Cmd = r.command(a, input)
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the job has started", func() bool { _, _, status := a.run("job", "status", "gated"); return status == 0 })
	a.interrupt()
	if err := r.Wait(); err == nil {
		t.Error("the command succeeded without its node")
	}
	write(t, input, "something else\n")
	r.finishOn(m.start("a", "--allow-exec"))
}

// The result of a failed run is final at once, but a retry also needs the files.
func TestFailedCommandsCanBeRetriedOnceTheirFilesAreCopied(t *testing.T) {
	a, b := twoNodes(t)
	input, text := largeInput(t)
	gate := filepath.Join(t.TempDir(), "gate")
	if _, stderr, status := a.run("each", "--name", "gated", "test -e "+gate+" && wc -c <{}", ":::", input); status != 1 {
		t.Fatalf("the run ended with status %d:\n%s", status, stderr)
	}
	eventually(t, "the files are copied", func() bool {
		st := a.must("job", "status", "gated", "--json")
		return strings.Contains(st, `"final"`) && !strings.Contains(st, "uncommitted")
	})
	a.kill()
	write(t, gate, "")
	b.must("job", "retry", "--wait", "a/gated")
	if got, want := b.must("job", "result", "gated-retry1"), fmt.Sprintln(len(text)); got != want {
		t.Errorf("the retry gave %q, want %q", got, want)
	}
}
