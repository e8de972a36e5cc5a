//go:build e2e

package main_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// refuses checks that a command fails with status 1 and prints want.
func (p *process) refuses(want string, args ...string) {
	p.t.Helper()
	if _, errout, status := p.run(args...); status != 1 || !strings.Contains(errout, want) {
		p.t.Errorf("%v: status %d, stderr %q, want status 1 and %q", args, status, errout, want)
	}
}

// TestTargetRemovedDuringPut checks that a later source does not take the place of the target folder.
func TestTargetRemovedDuringPut(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	local := filepath.Join(m.dir, "local")
	write(t, filepath.Join(local, "file"), "text")
	first := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, errout, status := a.run("rm", "-rf", "/target"); status != 0 {
			t.Errorf("rm ended with status %d: %s", status, errout)
		}
		http.NotFound(w, r)
	}))
	defer first.Close()

	for _, second := range []string{local, local + "/."} {
		a.must("mkdir", "/target")
		a.refuses("2 of 2 failed", "put", first.URL+"/first", second, "/target")
		if got := a.must("ls", "/"); strings.Contains(got, "target") {
			t.Fatalf("after a put of %s, the tree has %q", second, got)
		}
	}
}

// TestSourcesWithTheSameName checks that no command lets one source overwrite another.
func TestSourcesWithTheSameName(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	local := func(name string) string { return filepath.Join(m.dir, filepath.FromSlash(name)) }
	for _, name := range []string{"jan/report", "feb/report", "jan/logs/x", "feb/logs/x", "jan/notes/1", "feb/notes/2", "other"} {
		write(t, local(name), name)
	}
	a.must("put", local("jan"), local("feb"), local("other"), "/")
	a.must("mkdir", "/all")
	before, downloads := a.must("fs", "find", "/"), t.TempDir()
	for _, args := range [][]string{
		{"mv", "-f", "/other", "/*/report", "/all"},
		{"mv", "/*/report", "/all"},
		{"mv", "-f", "/jan/.", "/feb/.", "/all"},
		{"mv", "-f", "/jan/report", "/feb/.", "/all/"},
		{"cp", "-f", "/*/report", "/all"},
		{"cp", "-rf", "/*/logs", "/all"},
		{"put", "-f", local("jan/report"), local("feb/report"), "/all"},
		{"put", "-f", local("jan/logs"), local("feb/logs"), "/all"},
		{"put", "-f", local("jan") + "/.", local("feb") + "/.", "/all"},
		{"fs", "get", "-f", "/*/report", downloads},
		{"get", "--force", "/*/logs", downloads},
	} {
		a.refuses("both have the same destination", args...)
		if after := a.must("fs", "find", "/"); after != before {
			t.Fatalf("%v changed the tree from\n%sto\n%s", args, before, after)
		}
	}
	if got, err := os.ReadDir(downloads); err != nil || len(got) > 0 {
		t.Errorf("a refused get left %v, %v", got, err)
	}

	// Directories with different contents still merge, and a source may be repeated.
	a.must("put", "-f", local("jan/notes"), local("feb/notes"), "/all")
	a.must("cp", "-f", "/other", "/other", "/all")
	if got := a.must("fs", "cat", "/all/notes/1", "/all/notes/2", "/all/other"); got != "jan/notes/1feb/notes/2other" {
		t.Errorf("the merged files hold %q", got)
	}
	a.interrupt()
}

// TestConflictFiles lists and resolves the conflict files of a file and of a directory.
func TestConflictFiles(t *testing.T) {
	const mark = ".conflict-20260102T030405-7kPZ3jQ2"
	m := newMachine(t)
	a := m.start("a", "--name", "alice")
	for _, name := range []string{"Makefile", "Makefile" + mark, "thing/x", "thing" + mark, "clean"} {
		write(t, filepath.Join(m.dir, "proj", name), name)
	}
	a.must("put", filepath.Join(m.dir, "proj"), "/")
	for name, want := range map[string]int{"/": 2, "/proj": 2, "/proj/Makefile": 1, "/proj/Makefile" + mark: 1, "/proj/thing": 1, "/proj/clean": 0} {
		if out := a.must("fs", "conflicts", name); strings.Count(out, mark) != want || strings.Count(out, "alice (") != want {
			t.Errorf("fs conflicts %s printed %q, want %d files written by alice", name, out, want)
		}
	}

	a.refuses("/proj/thing is a folder", "mv", "--force", "/proj/thing"+mark, "/proj/thing")
	if got := a.must("ls", "/proj/thing"); got != "x\n" {
		t.Errorf("after a refused move, the folder holds %q", got)
	}
	a.must("mv", "--force", "/proj/thing"+mark, "/proj/thing/")
	a.must("mv", "--force", "/proj/Makefile"+mark, "/proj/Makefile")
	if got := a.must("fs", "cat", "/proj/Makefile", "/proj/thing/thing"+mark); got != "Makefile"+mark+"thing"+mark {
		t.Errorf("the moved files hold %q", got)
	}
	a.interrupt()
}

// TestConflictFilesWithLongNames checks the original of a conflict file whose name was shortened.
func TestConflictFilesWithLongNames(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	c, err := localapi.Dial(a.home)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	name := "/" + strings.Repeat("n", 240) + "-1.txt"
	for _, content := range []string{"first", "second"} { // both writers believe that the file is new
		if _, err := c.Tree().Write(t.Context(), node.FileInfo{Path: name, Base: &node.Base{}}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	for _, at := range []string{"/", name} {
		if out := a.must("fs", "conflicts", at); !strings.HasSuffix(out, " "+name+"\n") {
			t.Errorf("fs conflicts %s printed %q, want the full original", at, out)
		}
	}

	// A copy has only its shortened name to go by.
	a.must("mkdir", "/copy")
	a.must("cp", "/*.conflict-*", "/copy")
	if out := a.must("fs", "conflicts", "/copy"); !strings.HasSuffix(out, " unknown\n") {
		t.Errorf("fs conflicts /copy printed %q, want an unknown original", out)
	}
	a.interrupt()
}
