package main_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/testkit/drawn"
	"github.com/meshnode/meshnode/internal/testkit/drawn/play"
	"github.com/meshnode/meshnode/internal/testkit/drawn/program"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// releaseVariable tells the process that plays a story where the latest release is.
const releaseVariable = "MESHNODE_TEST_DRAWN_RELEASE"

// buildLatest builds the latest release. It is nil in the quick tests.
var buildLatest func(*testing.T) string

// TestDrawnProject plays drawn stories with real processes. As root on Linux, no node sees another's directories.
func TestDrawnProject(t *testing.T) {
	suite := drawn.Suite{Driver: story.InProject, Start: startProcesses}
	if _, err := sandbox.Probe(); err != nil && os.Getenv(needs.Everything) == "" {
		t.Logf("no node has a sandbox: %v", err)
		suite.Without = append(suite.Without, story.Sandbox)
	}
	hasRelease := buildLatest != nil && os.Getenv(needs.Long) != ""
	if !hasRelease {
		suite.Without = append(suite.Without, story.Release)
	}

	suite.Prepare = func(t *testing.T) []string {
		bin, err := testBinary()
		if err != nil {
			t.Fatal(err)
		}
		env := []string{"MESHNODE_BIN=" + bin}
		if hasRelease {
			env = append(env, releaseVariable+"="+buildLatest(t))
		}
		return env
	}
	suite.Run(t)
}

// processes implements play.Driver.
type processes struct {
	*machine
	ops   map[string]story.Op // that declare the nodes
	nodes map[string]*process // Run, which may be called concurrently, does not use it
}

func startProcesses(t *testing.T, s story.Story, run func(play.Driver)) {
	d := &processes{machine: newMachine(t), ops: map[string]story.Op{}, nodes: map[string]*process{}}
	for _, op := range s.Nodes() {
		d.ops[op.Target] = op
		place := d.Place(op.Target)
		if err := errors.Join(os.MkdirAll(place.Home, 0o755), os.MkdirAll(place.NodeDir, 0o700)); err != nil {
			t.Fatal(err)
		}
	}

	// A storing node of the latest release cannot join a mesh of this build alone, so it creates the mesh.
	ops := slices.Clone(s.Nodes())
	isOldStore := func(op story.Op) bool { return op.Has(story.Release) && !op.Has(story.Guest) }
	if i := slices.IndexFunc(ops, isOldStore); i > 0 {
		ops[0], ops[i] = ops[i], ops[0]
	}
	for i, op := range ops {
		d.install(op.Target)
		var join []string
		if i > 0 {
			join = []string{"--join", d.token(d.nodes[ops[0].Target], op)}
		}
		d.launchNode(op.Target, join...)
	}
	d.Settle()
	run(d)
}

func (d *processes) Place(name string) play.Place {
	return play.Place{Name: name, NodeDir: filepath.Join(d.dir, name), Home: filepath.Join(d.dir, name+"-home")}
}

// program returns the binary that a node and its commands run.
func (d *processes) program(name string) string {
	if d.ops[name].Has(story.Release) {
		return cmp.Or(os.Getenv(releaseVariable), d.bin)
	}
	return d.bin
}

// install writes the script that machine.launch takes for a node's program. It hides the other machines if it can.
func (d *processes) install(name string) {
	script := fmt.Sprintf("#!/bin/sh\nexport HOME='%s'\nexec ", d.Place(name).Home)
	if exec.Command("unshare", "--mount", "true").Run() == nil {
		var hide string
		for other := range d.ops {
			if place := d.Place(other); other != name {
				hide += fmt.Sprintf(`mount -t tmpfs none "%s"; mount -t tmpfs none "%s"; `, place.NodeDir, place.Home)
			}
		}
		script += `unshare --mount sh -ec '` + hide + `exec "$@"' machine `
	}
	script += fmt.Sprintf("'%s' \"$@\"\n", d.program(name))
	if err := os.WriteFile(filepath.Join(d.dir, "meshnode-"+name), []byte(script), 0o755); err != nil {
		d.t.Fatal(err)
	}
}

func (d *processes) token(inviter *process, op story.Op) string {
	if !op.Has(story.Guest) {
		return inviter.invite()
	}
	words := strings.Fields(inviter.must("invite", "--roles", "submit"))
	return words[len(words)-1]
}

func (d *processes) launchNode(name string, args ...string) {
	op := d.ops[name]
	args = append(args, "--slots", strconv.Itoa(op.Number(story.Slots, 1)))
	if op.Has(story.Laptop) {
		args = append(args, "--portable")
	}
	if op.Has(story.Sandbox) {
		args = append(args, "--sandbox")
	} else if !op.Has(story.Guest) {
		args = append(args, "--allow-exec")
	}

	d.nodes[name] = d.start(name, args...)
}

func (d *processes) Run(ctx context.Context, c play.Command) play.Reply {
	place := d.Place(c.Node)
	cmd := exec.CommandContext(ctx, d.program(c.Node), append([]string{"--dir", place.NodeDir}, c.Args...)...)
	cmd.Dir = cmp.Or(c.Dir, place.Home)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + place.Home, "TMPDIR=" + os.TempDir()}, c.Env...)

	var stdout, stderr strings.Builder
	if slices.Contains(c.Args, play.StdinFlag) {
		cmd.Stdin = strings.NewReader(program.Input)
	}
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		return play.Reply{Stderr: err.Error(), Status: -1}
	}
	return play.Reply{Stdout: stdout.String(), Stderr: stderr.String(), Status: cmd.ProcessState.ExitCode()}
}

func (d *processes) Begin(fault story.Word, name string) error {
	switch p := d.nodes[name]; fault {
	case story.Kill:
		p.kill()
	case story.Stop:
		p.interrupt()
	case story.Freeze:
		return p.cmd.Process.Signal(syscall.SIGSTOP)
	default:
		return fmt.Errorf("real processes do not have the fault %s", fault)
	}
	return nil
}

func (d *processes) End(fault story.Word, name string) error {
	if fault == story.Freeze {
		return d.nodes[name].cmd.Process.Signal(syscall.SIGCONT)
	}
	d.launchNode(name)
	return nil
}

func (d *processes) Settle() { d.meets(slices.Collect(maps.Values(d.nodes))...) }
