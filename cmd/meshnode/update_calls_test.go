//go:build e2e

package main_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	// waitingCalls is far more than the nodes keep in memory, so most of the calls are parked.
	waitingCalls = 5000
	// callerTimeout ends a caller that hangs. The whole test takes over ten minutes on a busy machine.
	callerTimeout = 30 * time.Minute
)

// updateUnderWaitingCalls follows the manual's steps on three nodes, each of which runs a script. In between, it deploys
// a new build of a Go program, whose calls wait throughout. No script and no call may run twice.
func updateUnderWaitingCalls(t *testing.T) {
	oldProgram := buildCaller(t, releaseSource(t, latest))
	newProgram := buildCaller(t, repoRoot)
	m := newMachine(t)
	current := m.bin
	m.bin = earlierBinary(t, latest)
	nodes := m.startMesh("a", "b", "c")
	c := m.startCaller(oldProgram, nodes[0].invite())
	m.meets(append(nodes, c.process)...)

	command, starts, release := gatedCommand(t)
	var scripts []string
	for _, p := range nodes {
		scripts = append(scripts, strings.TrimSpace(p.must("submit", "--on", p.name, "--", command)))
	}
	eventually(t, "the scripts start", func() bool { return starts() >= len(scripts) })
	var ids []string
	c.ask("submit", &ids)

	m.bin = current
	for i, p := range nodes {
		p.upgrade(current)
		m.meets(append(nodes, c.process)...)
		if i == 0 {
			c.stop()
			c = m.startCaller(newProgram, "")
			m.meets(append(nodes, c.process)...)
		}
	}

	var found []string
	if c.ask("submit", &found); !slices.Equal(found, ids) {
		t.Fatal("after the upgrade, the keys lead to other jobs")
	}
	var outcomes []struct{ Value, Runs int }
	if c.ask("finish", &outcomes); len(outcomes) != waitingCalls {
		t.Fatalf("%d calls have finished, want %d", len(outcomes), waitingCalls)
	}
	for i, o := range outcomes {
		if o.Value != i*i || o.Runs != 1 {
			t.Errorf("call %d has returned %d after %d runs, want %d after one", i, o.Value, o.Runs, i*i)
		}
	}

	release()
	for _, job := range scripts {
		nodes[0].must("job", "wait", job)
		if got := nodes[0].must("job", "result", job); got != "done {}\n" {
			t.Errorf("script %s has the result %q", job, got)
		}
	}
	if starts() != len(scripts) {
		t.Errorf("%d scripts have started %d times", len(scripts), starts())
	}
}

// upgrade backs a node up, installs a program over its own, and restarts it.
func (p *process) upgrade(program string) {
	p.t.Helper()
	p.must("backup", filepath.Join(p.t.TempDir(), "backup"))
	if err := os.Remove(p.bin); err != nil {
		p.t.Fatal(err)
	}
	copyFile(p.t, program, p.bin)
	p.must("restart")
}

// buildCaller builds this tree's testdata/caller against the source tree at root.
func buildCaller(t *testing.T, root string) string {
	t.Helper()
	file, err := filepath.Abs(filepath.Join("testdata", "caller", "main.go"))
	if err != nil {
		t.Fatal(err)
	}
	bin := filepath.Join(t.TempDir(), "caller")
	if err := runStep("env", "CGO_ENABLED=0", "go", "build", "-C", root, "-o", bin, file); err != nil {
		t.Fatal(err)
	}
	return bin
}

// caller is a running testdata/caller. Its node answers the command line.
type caller struct {
	*process
	in  io.WriteCloser
	out *json.Decoder
}

func (m *machine) startCaller(program, token string) *caller {
	t := m.t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), callerTimeout)
	t.Cleanup(cancel)
	p := &process{t: t, name: "caller", bin: m.bin, home: filepath.Join(m.dir, "caller"), exited: make(chan struct{})}
	p.cmd = exec.CommandContext(ctx, program, p.home, token, strconv.Itoa(waitingCalls))
	p.cmd.Stderr = t.Output()
	in, err := p.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}

	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = p.cmd.Wait() // ProcessState has the status
		close(p.exited)
	}()
	t.Cleanup(func() { <-p.exited }) // the context kills it
	return &caller{process: p.answers(), in: in, out: json.NewDecoder(out)}
}

// ask sends a line to the program, and decodes its answer.
func (c *caller) ask(line string, answer any) {
	c.t.Helper()
	began := time.Now()
	_, err := fmt.Fprintln(c.in, line)
	if err == nil {
		err = c.out.Decode(answer)
	}
	if err != nil {
		c.t.Fatalf("the caller has not answered %q: %v", line, err)
	}
	c.t.Logf("%q took %v", line, time.Since(began))
}

func (c *caller) stop() {
	c.t.Helper()
	if err := c.in.Close(); err != nil {
		c.t.Fatal(err)
	}
	if <-c.exited; !c.cmd.ProcessState.Success() {
		c.t.Fatalf("the caller has ended with %s", c.cmd.ProcessState)
	}
}
