//go:build e2e

package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// The commits of two releases.
const (
	latest  = "155df3e6e" // 0.6.0, the only release that may share a mesh with this build
	refused = "f4779dd9"  // 0.5.0
)

// releaseBuilds maps a commit to a func() (string, error) that builds it once for all tests.
var releaseBuilds sync.Map

// earlierBinary builds the program of an earlier commit from this repository's history, unless
// MESHNODE_OLD_<commit> names a binary.
func earlierBinary(t *testing.T, commit string) string {
	t.Helper()
	if bin := os.Getenv("MESHNODE_OLD_" + commit); bin != "" {
		return bin
	}
	needCommit(t, commit)
	build, _ := releaseBuilds.LoadOrStore(commit, sync.OnceValues(func() (string, error) { return buildRelease(commit) }))
	bin, err := build.(func() (string, error))()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

func needCommit(t *testing.T, commit string) {
	t.Helper()
	needs.Tools(t, "git", "tar")
	if out, err := exec.Command("git", "cat-file", "-e", commit).CombinedOutput(); err != nil {
		needs.NotRun(t, "the history of this repository lacks commit %s: %s", commit, out)
	}
}

// extractRelease writes the files of a commit into a new directory.
func extractRelease(commit, dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if err := runStep("git", "-C", repoRoot, "archive", "--output", dir+".tar", commit); err != nil {
		return err
	}
	return runStep("tar", "-C", dir, "-xf", dir+".tar")
}

func buildRelease(commit string) (bin string, err error) {
	source := filepath.Join(os.Getenv("MESHNODE_TEST_SHARED"), commit)
	if err := extractRelease(commit, source); err != nil {
		return "", err
	}
	return filepath.Join(source, "meshnode"), runStep("env", "CGO_ENABLED=0", "go", "build", "-C", source, "./cmd/meshnode")
}

func runStep(args ...string) error {
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return nil
}

// startMesh starts nodes that allow commands, and waits until they have met.
func (m *machine) startMesh(first string, others ...string) []*process {
	m.t.Helper()
	nodes := []*process{m.start(first, "--allow-exec")}
	for _, name := range others {
		nodes = append(nodes, m.start(name, "--allow-exec", "--join", nodes[0].invite()))
	}
	m.meets(nodes...)
	return nodes
}

// startMixedMesh starts a node of the latest release, which becomes the machine's binary, and joins it with this build.
func (m *machine) startMixedMesh(currentName, releasedName string) (current, released *process) {
	m.t.Helper()
	currentBin, releasedBin := m.bin, earlierBinary(m.t, latest)
	m.bin = releasedBin
	released = m.start(releasedName, "--allow-exec")
	m.bin = currentBin
	current = m.start(currentName, "--allow-exec", "--join", released.invite())
	m.bin = releasedBin
	m.meets(current, released)
	return current, released
}

// update restarts a node with the machine's current binary.
func (m *machine) update(p *process, args ...string) *process {
	m.t.Helper()
	p.interrupt()
	return m.startUpdated(p, args...)
}

// startUpdated starts a stopped node with the machine's current binary.
func (m *machine) startUpdated(p *process, args ...string) *process {
	m.t.Helper()
	if err := os.Remove(p.bin); err != nil {
		m.t.Fatal(err)
	}
	return m.start(p.name, append(args, "--allow-exec")...)
}

// TestMeshIsUpdated updates the nodes of a mesh of the latest release one at a time.
func TestMeshIsUpdated(t *testing.T) {
	needs.Time(t, "it builds an earlier release")
	t.Parallel()
	t.Run("waiting calls", updateUnderWaitingCalls)
	t.Run("writes", updateDuringWrites)
	t.Run("jobs", updateBetweenJobs)
	t.Run("variables", updateWithVariables)
	t.Run("stream", updateDuringJobs)
	t.Run("large files", updateWithLargeFiles)
	t.Run("laptops", updateWithLaptops)
}

// TestMeshOfTwoReleases runs a script, a data job and a Python pool from each node, with the Python package
// of that node's release. Each node also cancels a script of the other.
func TestMeshOfTwoReleases(t *testing.T) {
	needs.Time(t, "it builds an earlier release")
	m := newMachine(t)
	m.offerPython()
	current, released := m.startMixedMesh("current", "released")
	nodes := []*process{current, released}
	sources := []string{repoRoot, releaseSource(t, latest)}

	input, text := largeInput(t)
	for i, p := range nodes {
		for _, worker := range nodes {
			job := strings.TrimSpace(p.must("submit", "--on", worker.name, "--", "echo from "+p.name))
			worker.must("job", "wait", job)
			if got := worker.must("job", "result", job); got != "from "+p.name+"\n" {
				t.Errorf("a script of node %s gives %q on node %s", p.name, got, worker.name)
			}
			if worker != p {
				p.wantCancelledBy(worker)
			}
		}
		if got := p.must("run", "--map", "exec:cat", "--in", input, "--split", "1MiB"); got != text {
			t.Errorf("a data job of node %s gives %d bytes of %d", p.name, len(got), len(text))
		}
		p.wantPoolOn(sources[i], nodes...)
	}
}

// wantCancelledBy submits a script that runs on p until another node cancels it.
func (p *process) wantCancelledBy(other *process) {
	p.t.Helper()
	pidFile := filepath.Join(p.t.TempDir(), "pid")
	job := strings.TrimSpace(p.must("submit", "--on", p.name, "--", "echo $$ > '"+pidFile+"'; exec sleep 600"))
	var pid int
	eventually(p.t, "the script runs on node "+p.name, func() bool {
		text, _ := os.ReadFile(pidFile) // it may not exist yet
		_, err := fmt.Sscanln(string(text), &pid)
		return err == nil
	})

	other.must("job", "cancel", job)
	eventually(p.t, "node "+p.name+" stops the script that node "+other.name+" has cancelled", func() bool {
		script, err := os.FindProcess(pid)
		return err != nil || script.Signal(syscall.Signal(0)) != nil
	})
	for _, asked := range []*process{p, other} {
		var status api.JobStatus
		asked.json(&status, "job", "status", job)
		if status.State != protocol.StateCancelled {
			p.t.Errorf("node %s reports the cancelled job of node %s as %s", asked.name, p.name, status.State)
		}
	}
}

// updateWithLargeFiles spreads a file after the first update. Its segments outlast the other updates.
func updateWithLargeFiles(t *testing.T) {
	m := newMachine(t)
	current := m.bin
	m.bin = earlierBinary(t, latest)
	nodes := m.startMesh("a", "b", "c")
	input, text := largeInput(t)
	nodes[0].must("put", "--copies", "1", input, "/whole")
	check := func(name string) {
		t.Helper()
		for _, p := range slices.Concat(nodes, nodes) { // a block that was read survives one collection
			p.must("gc", "--all")
		}
		for _, p := range nodes {
			if got := p.must("fs", "cat", name); got != text {
				t.Errorf("node %s reads %d of the %d bytes of %s", p.name, len(got), len(text), name)
			}
		}
	}

	m.bin = current
	for i := range nodes {
		nodes[i] = m.update(nodes[i])
		m.meets(nodes...)
		if i == 0 {
			check("/whole")
			nodes[0].must("put", "--spread", "--copies", "1", input, "/spread")
			nodes[0].must("rm", "--permanent", "/whole") // it has the same blocks, and would protect them
		}
		check("/spread")
	}
}

// updateBetweenJobs updates a mesh of a release one node at a time. It stays one mesh, in
// which every node submits jobs and reads the results of the others. A script that waits throughout
// finishes in the end, and so does the job that depends on it.
func updateBetweenJobs(t *testing.T) {
	m := newMachine(t)
	current := m.bin
	m.bin = earlierBinary(t, latest)
	nodes := m.startMesh("a", "b", "c")
	submit := func(p *process, args ...string) string {
		return strings.TrimSpace(p.must(append([]string{"submit"}, args...)...))
	}
	checkResult := func(job, want string) {
		t.Helper()
		for _, p := range nodes {
			p.must("job", "wait", job)
			if got := p.must("job", "result", job); got != want {
				t.Errorf("node %s has the result %q, want %q", p.name, got, want)
			}
		}
	}
	gate := filepath.Join(m.dir, "gate")
	waiting := submit(nodes[0], "--", "while [ ! -e '"+gate+"' ]; do sleep 1; done; echo waited")
	dependent := submit(nodes[0], "--after", waiting, "--", "echo followed")

	input, text := largeInput(t)
	m.bin = current
	for i := range nodes {
		nodes[i] = m.update(nodes[i])
		m.meets(nodes...)
		var after []string
		for _, p := range nodes {
			job := submit(p, append(after, "--", "echo from "+p.name)...)
			checkResult(job, "from "+p.name+"\n")
			after = []string{"--after", job}
			out, errout, status := p.run("run", "--map", "exec:cat", "--in", input, "--split", "1MiB")
			if status != 0 || out != text {
				t.Errorf("an attached job of node %s gave %d bytes of %d, status %d:\n%s", p.name, len(out), len(text), status, errout)
			}
		}
	}
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	checkResult(waiting, "waited\n")
	checkResult(dependent, "followed\n")
}
