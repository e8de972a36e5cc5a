//go:build e2e

package main_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// The releases from which a mesh can be updated.
const (
	format1    = "d07fb39" // the last commit that wrote stores of format 1
	earlier    = "c9c2f13"
	wholeFiles = "cabddc15" // the last release that neither spread files nor started attached jobs early
	plainJobs  = "38942461" // the last release without images, ranks, schedules and services
	noEvents   = "78c05abf" // the last release without events, portable nodes and preemption
	noPeople   = "ae114bf3" // the last release without people, durable calls, backups and restarts
	latest     = "f4779dd9"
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
	needs.Tools(t, "git", "tar")
	if out, err := exec.Command("git", "cat-file", "-e", commit).CombinedOutput(); err != nil {
		needs.NotRun(t, "the history of this repository lacks commit %s: %s", commit, out)
	}
	build, _ := releaseBuilds.LoadOrStore(commit, sync.OnceValues(func() (string, error) { return buildRelease(commit) }))
	bin, err := build.(func() (string, error))()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

func buildRelease(commit string) (bin string, err error) {
	source := filepath.Join(os.Getenv("MESHNODE_TEST_SHARED"), commit)
	if err := os.Mkdir(source, 0o700); err != nil {
		return "", err
	}
	for _, step := range [][]string{
		{"git", "-C", filepath.Join("..", ".."), "archive", "--output", source + ".tar", commit},
		{"tar", "-C", source, "-xf", source + ".tar"},
		{"env", "CGO_ENABLED=0", "go", "build", "-C", source, "./cmd/meshnode"},
	} {
		if out, err := exec.Command(step[0], step[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", strings.Join(step, " "), err, out)
		}
	}
	return filepath.Join(source, "meshnode"), nil
}

// update restarts a node with the machine's current binary.
func (m *machine) update(p *process, args ...string) *process {
	m.t.Helper()
	p.interrupt()
	if err := os.Remove(p.bin); err != nil {
		m.t.Fatal(err)
	}
	return m.start(p.name, append(args, "--allow-exec")...)
}

// states returns the sorted states in which a node sees the others.
func (p *process) states() (all []string) {
	p.t.Helper()
	var peers []struct {
		State string `json:"state"`
		Self  bool   `json:"self"`
	}
	p.json(&peers, "peer", "ls")
	for _, peer := range peers {
		if !peer.Self {
			all = append(all, peer.State)
		}
	}
	slices.Sort(all)
	return all
}

// TestMeshIsUpdated updates the nodes of a mesh one at a time, starting from each release.
func TestMeshIsUpdated(t *testing.T) {
	needs.Time(t, "it builds earlier releases")
	t.Parallel()
	t.Run(format1, updateDuringJob)
	t.Run(earlier, func(t *testing.T) { updateDuringWrites(t, earlier) })
	for _, release := range []string{wholeFiles, plainJobs, noEvents, noPeople, latest} {
		t.Run(release+"/writes", func(t *testing.T) { updateDuringWrites(t, release) })
		t.Run(release+"/jobs", func(t *testing.T) { updateBetweenJobs(t, release) })
		t.Run(release+"/large files", func(t *testing.T) { updateWithLargeFiles(t, release) })
	}
	t.Run(noEvents+"/laptops", func(t *testing.T) { updateWithLaptops(t, noEvents) })
}

// updateWithLargeFiles spreads a file as soon as all nodes support that. Its segments outlast the
// updates, and the collections of a node of the release. That is one that has gone back, or a new one if
// the release cannot open today's store.
func updateWithLargeFiles(t *testing.T, release string) {
	m := newMachine(t)
	current, old := m.bin, earlierBinary(t, release)
	m.bin = old
	nodes := []*process{m.start("a", "--allow-exec")}
	for _, name := range []string{"b", "c"} {
		nodes = append(nodes, m.start(name, "--allow-exec", "--join", nodes[0].invite()))
	}
	m.meets(nodes...)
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
	spread := false
	for i := range nodes {
		nodes[i] = m.update(nodes[i])
		m.meets(nodes...)
		if spread {
			check("/spread")
			continue
		}
		check("/whole")
		_, errout, status := nodes[0].run("put", "--spread", "--copies", "1", input, "/spread")
		spread = status == 0
		supported := release != wholeFiles || i == len(nodes)-1
		if spread != supported || !spread && !strings.Contains(errout, "update or remove") {
			t.Fatalf("with %d nodes updated, put --spread has status %d: %s", i+1, status, errout)
		}
		if spread {
			nodes[0].must("rm", "--permanent", "/whole") // it has the same blocks, and would protect them
			check("/spread")
		}
	}
	if release == noPeople || release == latest { // they have today's store format
		m.bin = old
		nodes[2] = m.update(nodes[2])
	} else {
		nodes[2].interrupt()
		nodes[2].wantRefusedBy(old)
		nodes[2] = m.start(nodes[2].name, "--allow-exec")
		m.bin = old
		nodes = append(nodes, m.start("d", "--allow-exec", "--join", nodes[0].invite()))
	}
	m.meets(nodes...)
	check("/spread")
}

// wantRefusedBy checks that a release with an earlier store format does not start in a stopped node's directory.
func (p *process) wantRefusedBy(bin string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), waitTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, bin, "--dir", p.home, "start", "--listen", "/ip4/127.0.0.1/tcp/0").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "a later release of meshnode has written it") {
		p.t.Fatalf("the release did not refuse the store of node %s: %v\n%s", p.name, err, out)
	}
}

// updateDuringJob updates a mesh while a job runs. Until the last node is updated, the mesh runs as
// two working halves. Afterward it is one mesh again, has all files, and finishes the job.
func updateDuringJob(t *testing.T) {
	m := newMachine(t)
	today := m.bin
	m.bin = earlierBinary(t, format1)
	a := m.start("a", "--allow-exec")
	b := m.start("b", "--allow-exec", "--join", a.invite())
	c := m.start("c", "--allow-exec", "--join", a.invite())
	m.meets(a, b, c)

	var lines strings.Builder
	for i := range 60 {
		lines.WriteString("line " + strconv.Itoa(100+i) + "\n")
	}
	file := filepath.Join(t.TempDir(), "lines.txt")
	if err := os.WriteFile(file, []byte(lines.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	added := strings.TrimSpace(b.must("add", file))
	// Thirty tasks of two seconds each, in six slots.
	job := strings.TrimSpace(b.must("run", "--detach", "--map", "exec:sleep 2; sed s/line/verse/", "--in", added, "--split", "18"))

	m.bin = today
	a = m.update(a)
	eventually(t, "the updated node reports the others as older", func() bool { return slices.Equal(a.states(), []string{"older", "older"}) })
	for _, p := range []*process{a, b} { // one node from each half
		if got := p.must("cat", added); got != lines.String() {
			t.Errorf("node %s has %q", p.name, got)
		}
		if got := p.must("run", "--map", "exec:grep 7", "--in", added); strings.Count(got, "\n") != 6 {
			t.Errorf("a job of node %s gives %q", p.name, got)
		}
	}
	b, c = m.update(b), m.update(c)
	m.meets(a, b, c)
	a.must("job", "wait", job)
	for _, p := range []*process{a, b, c} {
		if got := p.must("job", "result", job); got != strings.ReplaceAll(lines.String(), "line", "verse") {
			t.Errorf("on node %s the job gives %q", p.name, got)
		}
		p.must("gc", "--all")
		if got := p.must("cat", added); got != lines.String() {
			t.Errorf("node %s has %q", p.name, got)
		}
	}
}

// updateBetweenJobs updates a mesh of a release one node at a time. It stays one mesh, in
// which every node submits jobs and reads the results of the others. A script that waits throughout
// finishes in the end, and so does the job that depends on it.
func updateBetweenJobs(t *testing.T, release string) {
	m := newMachine(t)
	current := m.bin
	m.bin = earlierBinary(t, release)
	nodes := []*process{m.start("a", "--allow-exec")}
	for _, name := range []string{"b", "c"} {
		nodes = append(nodes, m.start(name, "--allow-exec", "--join", nodes[0].invite()))
	}
	m.meets(nodes...)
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
			// A node starts an attached job early only when all others support that.
			mustWait := release == wholeFiles && i < len(nodes)-1
			out, errout, status := p.run("run", "--map", "exec:cat", "--in", input, "--split", "1MiB")
			if status != 0 || out != text || mustWait && strings.Contains(errout, "depends on this node") {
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
