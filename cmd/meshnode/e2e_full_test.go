//go:build e2e

package main_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// smallDisk mounts a small tmpfs for a node that has not started yet.
func (m *machine) smallDisk(name, size string) {
	m.t.Helper()
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		needs.NotRun(m.t, "mounting a tmpfs needs Linux and root")
	}
	dir := filepath.Join(m.dir, name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		m.t.Fatal(err)
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size="+size, "none", dir).CombinedOutput(); err != nil {
		needs.NotRun(m.t, "cannot mount a tmpfs: %v: %s", err, out)
	}
	m.t.Cleanup(func() {
		if out, err := exec.Command("umount", dir).CombinedOutput(); err != nil {
			m.t.Errorf("umount %s: %v: %s", dir, err, out)
		}
	})
}

// fill fills the node's disk until the caller calls free.
func (p *process) fill() (free func()) {
	p.t.Helper()
	name := filepath.Join(p.home, "filling")
	f, err := os.Create(name)
	if err != nil {
		p.t.Fatal(err)
	}
	zero, err := os.Open("/dev/zero")
	if err != nil {
		p.t.Fatal(err)
	}
	if _, err = io.Copy(f, zero); !errors.Is(err, syscall.ENOSPC) {
		p.t.Fatalf("filling the disk of %s exited with %v", p.name, err)
	}
	_, _ = f.Close(), zero.Close()
	return func() {
		if err := os.Remove(name); err != nil {
			p.t.Error(err)
		}
	}
}

// TestFullDisks fills the disks of two of three nodes. The third keeps working, but stores
// a single copy only on request.
func TestFullDisks(t *testing.T) {
	m := newMachine(t)
	m.smallDisk("b", "100m")
	m.smallDisk("c", "100m")
	a := m.start("a", "--allow-exec")
	b := m.start("b", "--join", a.invite())
	c := m.start("c", "--join", a.invite())
	m.meets(a, b, c)
	b.fill()
	c.fill()
	file := filepath.Join(m.dir, "file")
	for _, text := range []string{"first", "second", "third", "fourth", "fifth"} {
		if err := os.WriteFile(file, []byte(strings.Repeat(text+"\n", 50_000)), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{{"add", file}, {"fs", "put", file, "/" + text}} {
			if out, errout, status := a.run(args...); status != 1 || !strings.Contains(errout, "--copies 1") {
				t.Fatalf("with two full disks of three, %v exited with %d: %s%s", args, status, out, errout)
			}
			a.must(append(args, "--copies", "1")...)
		}
	}
	if out := b.must("status"); !strings.Contains(out, "disk is full") {
		t.Errorf("on a full disk, status says\n%s", out)
	}
	eventually(t, "the hint names the node with room", func() bool { // once its load report arrives
		_, errout, status := b.run("add", file)
		if status != 1 || !strings.Contains(errout, "disk is full") {
			t.Fatalf("on a full disk, add exited with %d: %s", status, errout)
		}
		return strings.Contains(errout, "job rm JOB, and then gc --all; or run the command on a node with room: a (")
	})
	if out := b.must("fs", "ls", "-l", "/"); strings.Count(out, "first")+strings.Count(out, "fifth") != 2 {
		t.Errorf("another node lists\n%s", out)
	}
	if got := a.must("run", "--map", "exec:cat", "--reduce", "exec:uniq -c", "--in", file); !strings.Contains(got, "50000 fifth") {
		t.Errorf("a job gives %q", got)
	}
}

// TestRepairOnSmallDisks loses a node whose copies the two others have no room for. They keep their reserves,
// in which a user can still work.
func TestRepairOnSmallDisks(t *testing.T) {
	m := newMachine(t)
	for _, name := range []string{"a", "b", "c"} {
		m.smallDisk(name, "100m")
	}
	a := m.start("a", "--allow-exec")
	b := m.start("b", "--join", a.invite())
	c := m.start("c", "--join", a.invite())
	m.meets(a, b, c)
	random := func(name string, size int) string {
		data := make([]byte, size)
		_, _ = rand.Read(data) // never fails
		path := filepath.Join(m.dir, name)
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	a.must("put", "--spread", "--copies", "2", random("big", 75<<20), "/big")
	a.must("gc", "--all")
	type row struct {
		Name    string `json:"name"`
		Stored  int64  `json:"stored_bytes"`
		Free    int64  `json:"free_bytes"`
		Reserve *int64 `json:"reserve_bytes"`
	}
	df := func() (rows []row) {
		a.json(&rows, "df")
		return rows
	}
	written := map[string]int64{} // the user's write may take a part of the reserve, if its pieces fall unevenly
	for _, r := range df() {
		written[r.Name] = r.Stored
	}

	c.kill()
	eventually(t, "repair has filled a disk up to its reserve", func() (filled bool) {
		for _, r := range df() {
			if r.Reserve == nil {
				continue
			}
			reserve := (r.Stored + r.Free) / 4
			if r.Stored > written[r.Name] && r.Free < reserve-1<<20 { // the database grows too
				t.Fatalf("node %s has %d bytes free, and a reserve of %d", r.Name, r.Free, reserve)
			}
			filled = filled || r.Free < reserve+8<<20
		}
		return filled
	})
	a.must("put", "--copies", "1", random("small", 5<<20), "/small")
	want := lines(t, m, 5<<20/10)
	if got := a.must("run", "--map", "exec:cat", "--in", filepath.Join(m.dir, "lines")); got != want {
		t.Errorf("the result has %d bytes, want %d", len(got), len(want))
	}
}

// runs returns the number of repetitions for a test of an intermittent fault.
func runs(most int) int {
	if os.Getenv(needs.Long) != "" {
		return most
	}
	return 1
}

// TestDiskFillsInJob fills one of two disks during a job, which the other node then finishes. A job that wants
// more copies would wait for space.
func TestDiskFillsInJob(t *testing.T) {
	m := newMachine(t)
	m.smallDisk("b", "100m")
	a := m.start("a", "--allow-exec")
	b := m.start("b", "--allow-exec", "--join", a.invite())
	m.meets(a, b)
	for range runs(20) {
		free, want := func() {}, lines(t, m, 20_000)
		got := a.during(func() { free = b.fill() }, "run", "--map", "exec:sleep 0.05; cat",
			"--reduce", "exec:cat", "--split", "2KiB", "--copies", "1", "--in", filepath.Join(m.dir, "lines"))
		if got != want {
			t.Errorf("the result has %d bytes, want %d", len(got), len(want))
		}
		free()
		eventually(t, "the node has room again", func() bool {
			out, _, _ := b.run("doctor")
			return !strings.Contains(out, "disk is full")
		})
	}
}

// TestBrieflyFullDisk fills the only node's disk for half a second during a job.
func TestBrieflyFullDisk(t *testing.T) {
	m := newMachine(t)
	m.smallDisk("a", "150m")
	a := m.start("a", "--allow-exec")
	for range runs(20) {
		want := lines(t, m, 10_000)
		got := a.during(func() {
			free := a.fill()
			time.Sleep(500 * time.Millisecond) // the duration of the fault
			free()
		}, "run", "--map", "exec:sleep 0.05; cat", "--reduce", "exec:cat", "--split", "2KiB", "--in", filepath.Join(m.dir, "lines"))
		if got != want {
			t.Errorf("the result has %d bytes, want %d", len(got), len(want))
		}
	}
}

// lines writes a file of n distinct sorted lines and returns its content.
func lines(t *testing.T, m *machine, n int) string {
	t.Helper()
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "%09d\n", i)
	}
	if err := os.WriteFile(filepath.Join(m.dir, "lines"), []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// during runs a job, calls do partway through, and returns the job's result.
func (p *process) during(do func(), args ...string) string {
	p.t.Helper()
	job := strings.TrimSpace(p.must(append([]string{args[0], "--detach"}, args[1:]...)...))
	var s jobStatus
	eventually(p.t, "the job has made progress", func() bool {
		p.json(&s, "job", "status", job)
		return s.Done >= 5
	})
	do()
	p.must("job", "wait", job)
	return p.must("job", "result", job)
}

// TestWritesWarnOfAFullServer asks for one copy, so that no write lacks copies.
func TestWritesWarnOfAFullServer(t *testing.T) {
	m := newMachine(t)
	server := m.start("server", "--store-quota", "4MiB")
	laptop := m.start("laptop", "--portable", "--join", server.invite())
	m.meets(server, laptop)
	laptop.wantRanking()

	for _, c := range []struct {
		args  string
		size  int
		warns bool
	}{
		{"put file /small", 100, false},
		{"put - /small-input", 100, false},
		{"add file", 100, false},
		{"put file /large", 6 << 20, true},
		{"put --spread file /spread", 6 << 20, true},
		{"put - /input", 6 << 20, true},
		{"put --spread - /spread-input", 6 << 20, true},
		{"add file", 6 << 20, true},
	} {
		data := make([]byte, c.size)
		_, _ = rand.Read(data) // never fails
		if err := os.WriteFile(filepath.Join(m.dir, "file"), data, 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := laptop.in(m.dir, strings.Fields(c.args+" --copies 1")...)
		cmd.Stdin = strings.NewReader(string(data))
		out, err := cmd.CombinedOutput()
		if warns := strings.Contains(string(out), "only on portable ones"); err != nil || warns != c.warns {
			t.Errorf("%s of %d bytes prints %q (%v); want a warning: %t", c.args, c.size, out, err, c.warns)
		}
	}
}
