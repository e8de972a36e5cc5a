//go:build e2e

package main_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestResources runs commands on a node whose GPUs come from a stand-in for nvidia-smi.
func TestResources(t *testing.T) {
	m := newMachine(t)
	bin := t.TempDir()
	script := "#!/bin/sh\necho '0, GPU-aa, Small, 8192'\necho '1, GPU-bb, Large, 24576'\n"
	if err := os.WriteFile(filepath.Join(bin, "nvidia-smi"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	m.env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "CUDA_VISIBLE_DEVICES=0,1,7"}
	p := m.start("n", "--allow-exec", "--slots", "4", "--resource", "license=1", "--task-disk", "1MiB")
	mentions(t, p.settings(), "resource: [license=1]\n", "task-disk: 1MiB\n")
	mentions(t, p.must("peer", "ls"), "gpu=0/2,license=0/1")
	doctor, _, _ := p.run("doctor")
	mentions(t, doctor, "tasks may reserve 2 GPUs", "names the device 7")

	for want, flags := range map[string][]string{
		"1":     {"--gpu-memory", "20GiB"},
		"0":     {"--gpus", "0.5"},
		"0,1":   {"--require", "gpu=2,node=n,label=os=" + runtime.GOOS + ",label=arch=" + runtime.GOARCH},
		"0,1,7": nil, // the node's own restriction, which names a device too many
	} {
		args := append(append([]string{"each"}, flags...), "-N0", "echo ${CUDA_VISIBLE_DEVICES-none}", ":::", "x")
		if got := p.must(args...); got != want+"\n" {
			t.Errorf("%v: the command saw %q, want %q", flags, got, want)
		}
	}
	lock := filepath.Join(t.TempDir(), "lock") // mkdir fails if another command holds the license
	p.must("each", "--resource", "license=1", "-N0", fmt.Sprintf("mkdir %s && sleep 0.05 && rmdir %[1]s", lock), ":::", "1", "2", "3", "4")

	for want, args := range map[string][]string{
		"the largest offer is 2 GPUs, from node n":             {"--gpus", "3", "true"},
		"not among the required nodes (other)":                 {"--require", "node=other", "true"},
		"or a fraction of one":                                 {"--gpus", "1.5", "true"},
		"limit of 1 MiB; start the node with more --task-disk": {"-N0", "--return=none", "head -c 3000000 /dev/urandom > big; sleep 600"},
	} {
		if _, errout, status := p.run(append(append([]string{"each"}, args...), ":::", "x")...); status == 0 || !strings.Contains(errout, want) {
			t.Errorf("%v: status %d, stderr %q, want %q", args, status, errout, want)
		}
	}
}

// holdMemory returns a command that allocates memory and keeps it while a Python condition is true.
func holdMemory(mebibytes int, condition string) string {
	return fmt.Sprintf("python3 -c 'import os, time\ndata = bytearray(b\"x\") * (%d << 20)\nwhile %s: time.sleep(0.05)'", mebibytes, condition)
}

func TestMemoryLimits(t *testing.T) {
	needs.Tools(t, "python3")
	if !onLinux() {
		needs.NotRun(t, "memory is measured only on Linux")
	}
	m := newMachine(t)
	small := m.start("small", "--allow-exec", "--task-memory", "160MiB")
	if got := small.must("each", "-N0", "cat /proc/self/oom_score_adj", ":::", "x"); got != "1000\n" {
		t.Errorf("a command has the OOM score adjustment %q", got)
	}

	// Two commands fit one at a time. Each waits for a third start, so one of them must be retried.
	starts := filepath.Join(t.TempDir(), "starts")
	waits := holdMemory(100, fmt.Sprintf(`os.path.getsize("%s") < 3`, starts))
	if got := small.must("each", "-k", "echo >> "+starts+"; "+waits+" && echo {}", ":::", "a", "b"); got != "a\nb\n" {
		t.Errorf("the commands printed %q", got)
	}

	fails := func(want string, flags ...string) {
		t.Helper()
		args := append(append([]string{"each"}, flags...), "-N0", holdMemory(200, "True"), ":::", "x")
		if _, errout, status := small.run(args...); status != 1 || !strings.Contains(errout, want) {
			t.Errorf("%v: status %d, stderr %q, want %q", flags, status, errout, want)
		}
	}
	fails("limit of 50 MiB; raise it with --memory", "--memory", "50MiB")
	fails("limit of 160 MiB, which is all that this node gives to tasks")

	// A command that never ends on the small node moves to a larger one, unless it must not rerun.
	m.env = []string{"PATH=/large:" + os.Getenv("PATH")}
	large := m.start("large", "--allow-exec", "--task-memory", "1GiB", "--slots", "1", "--join", small.invite())
	m.meets(small, large)
	fails("limit of 160 MiB", "--once", "--require", "node=small")
	waits = holdMemory(200, `"/large:" not in os.environ["PATH"]`)
	if got := small.must("each", "-k", waits+" && echo {}", ":::", "a", "b", "c"); got != "a\nb\nc\n" {
		t.Errorf("the commands printed %q", got)
	}
}
