//go:build e2e

package main_test

import (
	"crypto/rand"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/internal/testkit/residue"
)

// submitMarked runs jobs that have a marker in their commands, names, arguments, variables, results, logs, errors,
// checkpoints and unreturned files. It returns them once they have ended.
func (p *process) submitMarked(marker string) (jobs []string) {
	p.t.Helper()
	dir := p.t.TempDir()
	write(p.t, filepath.Join(dir, "run.sh"), "echo "+marker+` $1 $WORD | tee left "$MESHNODE_CHECKPOINT" >&2; exit 3`)
	for _, args := range [][]string{
		{"submit", "--", "echo " + marker},
		{"submit", "--name", "train", "--on", p.name, "--env", "WORD=" + marker, "--return", "none", "run.sh", marker},
		{"each", "--detach", "echo {}; echo {} >&2", ":::", marker, "other"},
	} {
		job := strings.TrimSpace(p.expect(dir, 0, "", args...))
		p.run("job", "wait", job) // one of them fails
		jobs = append(jobs, job)
	}
	return jobs
}

// wantErased collects a node's garbage until no file in its directory has the marker.
func (p *process) wantErased(marker string) {
	p.t.Helper()
	for began := time.Now(); ; time.Sleep(time.Second) {
		p.must("gc", "--all")
		places, err := residue.Find(p.home, marker)
		if err == nil && len(places) == 0 {
			return
		}
		if time.Since(began) > waitTimeout/4 {
			p.t.Fatalf("node %s still has the marker in %q: %v", p.name, places, err)
		}
	}
}

func TestRemovedJobsAreErased(t *testing.T) {
	m, marker := newMachine(t), rand.Text()
	nodes := m.startMesh("a", "b", "c")
	a := nodes[0]
	a.followEvents()
	jobs := a.submitMarked(marker)
	kept := strings.TrimSpace(a.must("submit", "--", "echo kept"))
	a.must("job", "wait", kept)
	for _, p := range nodes {
		if places, _ := residue.Find(p.home, marker); len(places) == 0 {
			t.Fatalf("the search finds nothing on node %s before the removal", p.name)
		}
	}

	nodes[2].kill()
	a.must(append([]string{"job", "rm"}, jobs...)...)
	a.wantErased(marker)
	nodes[1].wantErased(marker)
	nodes[2] = m.start("c", "--allow-exec")
	m.meets(nodes...)

	for _, p := range []*process{nodes[2], nodes[1], a} {
		p.wantErased(marker)
		p.fails(1, "was removed", "job", "status", jobs[0])
		wantText(t, "the result of another job", p.must("job", "result", kept), "kept\n")
	}
	a.fails(1, `your job named "train" was removed`, "job", "rm", "train")
}

// The other nodes get the checkpoint from the drain, although no ledger lists it.
func TestRemovedJobsAreErasedAfterADrain(t *testing.T) {
	m, marker := newMachine(t), rand.Text()
	nodes := m.startMesh("a", "b", "c")
	jobs := nodes[0].submitMarked(marker)
	nodes[0].must("drain", "--stay")

	nodes[1].must(append([]string{"job", "rm"}, jobs...)...)
	for _, p := range nodes {
		p.wantErased(marker)
	}
}

// A node of the latest release keeps a removed job, and erases it after its update.
func TestUpdatedNodeErasesRemovedJobs(t *testing.T) {
	needs.Time(t, "it builds an earlier release")
	m, marker := newMachine(t), rand.Text()
	current := m.bin
	a, old := m.startMixedMesh("a", "old")
	jobs := old.submitMarked(marker)

	old.must("job", "rm", jobs[0])
	old.kill()
	a.must("job", "rm", jobs[1], jobs[2])
	a.wantErased(marker)
	old = m.start("old", "--allow-exec")
	m.meets(a, old)
	for _, job := range jobs {
		old.fails(1, "was removed", "job", "status", job)
	}
	wantText(t, "the result of a later job", strings.TrimSpace(old.expect(t.TempDir(), 0, "", "each", "echo {}", ":::", "x")), "x")
	a.wantErased(marker)

	m.bin = current
	old.kill() // at a stop, that release may hand over the checkpoint without naming its job
	m.startUpdated(old).wantErased(marker)
	a.wantErased(marker)
}
