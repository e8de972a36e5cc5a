//go:build e2e

package main_test

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestSort sorts a file of many splits on three real nodes, kills one midway, and compares the
// result with GNU sort.
func TestSort(t *testing.T) {
	needs.GNUSort(t)
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	c := m.start("c", "--join", a.invite())
	m.meets(a, b, c)
	in := filepath.Join(m.dir, "lines")
	writeLines(t, in, 24<<20)
	options := []string{"-t", ",", "-k", "2,2nr", "-k", "1,1"}

	job := strings.TrimSpace(b.must(append([]string{"sort", "--split", "256KiB", "--partitions", "6", "--detach", in}, options...)...))
	victim := c.id()
	var s jobStatus
	eventually(t, "the third node is at work", func() bool {
		a.json(&s, "job", "status", job)
		return s.Workers[victim] >= 2 || s.Done >= s.Total/2
	})
	if s.Done == s.Total {
		t.Fatalf("all %d tasks were done before the third node could be killed: the test needs a larger input", s.Total)
	}
	c.kill()
	t.Logf("killed the third node with %d of %d tasks done, %d of them by it", s.Done, s.Total, s.Workers[victim])
	a.must("job", "wait", job)
	sameAsGNU(t, in, options, func(out string) { a.must("job", "result", job, "--out", out) })

	sameAsGNU(t, in, []string{"-u", "-t,", "-k2,2n"}, func(out string) {
		a.must("sort", "-u", "-t,", "-k2,2n", in, "-o", out)
	})
	for _, p := range []*process{a, b} {
		p.interrupt()
	}
}

// TestSortMemory sorts four times the memory limit of two real nodes. Neither may exceed its limit
// by more than a fifth.
func TestSortMemory(t *testing.T) {
	needs.Time(t, "it sorts half a gigabyte")
	if !onLinux() {
		needs.NotRun(t, "only Linux reports a process's peak memory")
	}
	needs.GNUSort(t)
	const limit = 128 << 20
	m := newMachine(t)
	a := m.start("a", "--task-memory", strconv.Itoa(limit))
	b := m.start("b", "--task-memory", strconv.Itoa(limit), "--join", a.invite())
	m.meets(a, b)
	in := filepath.Join(m.dir, "lines")
	writeLines(t, in, 4*limit)
	sameAsGNU(t, in, nil, func(out string) { a.must("sort", in, "-o", out) })
	for _, p := range []*process{a, b} {
		peak := p.peak()
		t.Logf("node %s held up to %d MiB", p.name, peak>>20)
		if peak > limit/10*12 {
			t.Errorf("node %s held %d bytes, and was given %d", p.name, peak, limit)
		}
		p.interrupt()
	}
}

// peak returns the peak resident memory of the node's process.
func (p *process) peak() int64 {
	p.t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		p.t.Fatal(err)
	}
	_, after, _ := strings.Cut(string(text), "VmHWM:")
	fields := strings.Fields(after)
	if len(fields) == 0 {
		p.t.Fatalf("no peak in %s", text)
	}
	kib, err := strconv.ParseInt(fields[0], 10, 64)
	if err != nil {
		p.t.Fatal(err)
	}
	return kib << 10
}

// writeLines writes lines of a word, a number and some text. One line is repeated often.
func writeLines(t *testing.T, path string, size int) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w := bufio.NewWriterSize(f, 1<<20)
	r := rand.New(rand.NewPCG(20261122, 1))
	const digits = "0123456789abcdefghijklmnopqrstuvwxyz"
	for n := 0; n < size; {
		var line []byte
		if r.IntN(20) == 0 {
			line = []byte("often,7,the same line\n")
		} else {
			line = fmt.Appendf(nil, "w%d,%d,", r.IntN(1000), r.IntN(2_000_000)-1_000_000)
			for range 10 + r.IntN(60) {
				line = append(line, digits[r.IntN(len(digits))])
			}
			line = append(line, '\n')
		}
		n += len(line)
		if _, err := w.Write(line); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
}

// sameAsGNU checks that the file that do writes equals the output of GNU sort with the options.
func sameAsGNU(t *testing.T, in string, options []string, do func(out string)) {
	t.Helper()
	dir := t.TempDir()
	want, got := filepath.Join(dir, "want"), filepath.Join(dir, "got")
	cmd := exec.Command("sort", append([]string{"-o", want, in}, options...)...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("sort: %v: %s", err, out)
	}
	do(got)
	if out, err := exec.Command("cmp", want, got).CombinedOutput(); err != nil {
		t.Errorf("sort %q differs from GNU sort: %s", options, out)
	}
}

// TestSortAndJoinDiagnostics checks the exit status of sort -c and the warnings about input.
func TestSortAndJoinDiagnostics(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	in, job := filepath.Join(m.dir, "in"), filepath.Join(m.dir, "job.yaml")
	writeText(t, in, "id,name\n1,\"Lee, Ann\"\n")
	writeText(t, filepath.Join(m.dir, "records"), `{"id": 1}`)
	writeText(t, job, "stages: [{name: s, in: records, json: [id, ID]}]")
	for _, c := range []struct {
		args           []string
		status         int
		stdout, stderr string
	}{
		{[]string{"sort", "-cr", in}, 0, "", ""},
		{[]string{"sort", "-c", in}, 1, "", in + `:2: disorder: 1,"Lee, Ann"`},
		{[]string{"sort", "-C", in}, 1, "", ""},
		{[]string{"sort", "-t,", "-k1,1", in}, 0, "1,\"Lee, Ann\"\nid,name\n", "warning: a quoted field"},
		{[]string{"join", "-t,", "--header", "-i", "--nocheck-order", "--form", "0,2.2", in, in}, 0, "id,name\n1,\"Lee\n", "warning: a quoted field"},
		{[]string{"run", job}, 0, "1\t\n", `warning: no JSON record has the field "ID"`},
	} {
		stdout, stderr, status := a.run(c.args...)
		if status != c.status || stdout != c.stdout || !strings.Contains(stderr, c.stderr) || c.stderr == "" && strings.Contains(stderr, "disorder") {
			t.Errorf("%q: status %d, stdout %q, stderr %q", c.args, status, stdout, stderr)
		}
	}
	a.interrupt()
}
