//go:build e2e

package main_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// TestEachOnNodes runs commands on chosen nodes from a node that allows none, and kills a node in
// the middle of a command.
func TestEachOnNodes(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--allow-exec", "--label", "lab", "--join", a.invite())
	c := m.start("c", "--allow-exec", "--label", "lab", "--join", a.invite())
	m.meets(a, b, c)
	eventually(t, "a knows the labels of b and c", func() bool {
		return strings.Count(a.must("peer", "ls", "--json"), `"lab"`) == 2
	})

	eachOnNodesBasics(t, a)
	eachNumbersJobSlots(t, a)
	eachIgnoresBusySlots(t, a)
	eachNamesLostNode(t, a, c)
}

// expectEach runs each in dir, and checks its status, its output and parts of its standard error.
func expectEach(t *testing.T, a *process, dir string, args []string, status int, stdout string, stderr ...string) {
	t.Helper()
	out, errout, got := a.work(dir, "", args...)
	missing := func(text string) bool { return !strings.Contains(errout, text) }
	if got != status || out != stdout || slices.ContainsFunc(stderr, missing) {
		t.Errorf("each %q: got status %d and %q, want %d and %q, and %q in:\n%s", args, got, out, status, stdout, stderr, errout)
	}
}

func eachOnNodesBasics(t *testing.T, a *process) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "note"), "hello\n")
	write(t, filepath.Join(dir, "large"), strings.Repeat("x", 3<<20))
	lab := func(args ...string) []string { return append([]string{"-k", "--require", "label=lab"}, args...) }
	for _, c := range []struct {
		args   []string
		status int
		stdout string
		stderr string
	}{
		{lab("--nonall", "printf $MESHNODE_NODE"), 0, "b\tb\nc\tc\n", ""},
		{lab("--nonall", "--tag=false", "--env", "X=y", "echo $X"), 0, "y\ny\n", ""},
		{lab("--onall", "--tag", "echo {} {#} {%}", ":::", "x", "y"), 0, "b\tx 1 1\nb\ty 2 1\nc\tx 1 1\nc\ty 2 1\n", ""},
		{lab("--onall", "--basefile", "note", "cat note; wc -c <{}", ":::", "large"), 0, "b\thello\nb\t3145728\nc\thello\nc\t3145728\n", ""},
		{lab("--nonall", "echo no >&2; exit 3"), 2, "", "c\tno\n"},
		{lab("--onall", "-j1", "--halt", "soon,fail=1", "echo {}; exit {}", ":::", "7", "0"), 7, "b\t7\n", "halted"},
		{lab("--nonall", "--return", "x", "touch x"), 255, "", "overwrite each other's files"},
		{[]string{"-k", "--nonall", "echo up"}, 1, "b\tup\nc\tup\n", "meshnode: a does not allow commands"},
		{[]string{"--on", "c", "-k", "--tag", "echo", ":::", "1", "2", "3"}, 0, "c\t1\t1\nc\t2\t2\nc\t3\t3\n", ""},
		{[]string{"--on", "a", "echo", ":::", "1"}, 255, "", "a does not allow commands"},
		{[]string{"--on", "b,d", "--nonall", "true"}, 255, "", "no node is named \"d\"\nhint: the nodes are: a, b, c"},
		{[]string{"--on", "b", "--nonall", "--retries", "2", "echo >>" + dir + "/tries; test $(wc -l <" + dir + "/tries) = 2"}, 0, "", ""},
		{[]string{"--on", "b", "--onall", "--return", "{}.copy", "cp {} {}.copy", ":::", "large"}, 0, "", ""},
	} {
		expectEach(t, a, dir, c.args, c.status, c.stdout, c.stderr)
	}
	if info, err := os.Stat(filepath.Join(dir, "large.copy")); err != nil || info.Size() != 3<<20 {
		t.Errorf("the returned file: %v, %v", info, err)
	}
	if out := a.must("each", "--on", "b", "echo once"); out != "b\tonce\n" { // standard input is /dev/null
		t.Errorf("--on without arguments printed %q", out)
	}
	if out := a.must("each", "--on", "b", "echo dir/{}"); out != "" {
		t.Errorf("a command that needs arguments ran without any: %q", out)
	}
	expectEach(t, a, dir, []string{"--on", "c", "--nonall", "--joblog", "log", "echo new"}, 0, "c\tnew\n")
	expectEach(t, a, dir, lab("--nonall", "--joblog", "log", "--resume", "echo new"), 0, "b\tnew\n")
}

// eachNumbersJobSlots checks that two runs on one node share no number, and that both respect -j.
func eachNumbersJobSlots(t *testing.T, a *process) {
	dir := t.TempDir()
	exclusive := "mkdir " + dir + "/slot{%} && sleep 0.1 && rmdir " + dir + "/slot{%} && echo {%}"
	other := strings.TrimSpace(a.must("each", "--detach", "--on", "b", "-j1", "-N0", exclusive, ":::", "1", "2", "3"))
	expectEach(t, a, dir, []string{"--on", "b", "--tag=false", "-j1", "-N0", exclusive, ":::", "1", "2", "3"}, 0, "1\n1\n1\n")
	a.must("job", "wait", other)
	if out := a.must("job", "result", other); out != "1\n1\n1\n" {
		t.Errorf("the other run printed %q", out)
	}

	args := []string{"-j1", "--joblog", "log", "--resume", `echo '{%}' "$(({%}-1))" $PARALLEL_JOBSLOT {}`, ":::", "{%}"}
	expectEach(t, a, dir, args, 0, "1 0 1 {%}\n")
	expectEach(t, a, dir, args, 0, "")
	if log, err := os.ReadFile(filepath.Join(dir, "log")); err != nil || !strings.Contains(string(log), `echo '1' "$((1-1))" $PARALLEL_JOBSLOT '{%}'`) {
		t.Errorf("the job log has %q: %v", log, err)
	}
}

func eachIgnoresBusySlots(t *testing.T, a *process) {
	dir := t.TempDir()
	job := strings.TrimSpace(a.must("each", "--detach", "--on", "b", "touch "+dir+"/{%}; sleep {}", ":::", "600", "600"))
	eventually(t, "both slots of b are busy", func() bool {
		started, _ := filepath.Glob(filepath.Join(dir, "[12]"))
		return len(started) == 2
	})
	expectEach(t, a, dir, []string{"--on", "b", "--nonall", "echo {%}"}, 0, "b\t3\n")
	a.must("job", "cancel", job)
}

func eachNamesLostNode(t *testing.T, a, c *process) {
	dir := t.TempDir()
	started := filepath.Join(dir, "started")
	var runs sync.WaitGroup
	until := startReading(t, a.in(dir, "each", "--on", "c", "touch "+started+"-job; sleep {}", ":::", "600"))
	runs.Go(func() {
		args := []string{"--on", "b", "--on", "c", "--onall", "if [ $MESHNODE_NODE = c ]; then touch " + started + "; sleep 600; fi; echo {}", ":::", "1", "2"}
		expectEach(t, a, dir, args, 2, "b\t1\nb\t2\n", "c was lost, and command 1 may or may not have run there", "incomplete on 1 of 2 nodes: c")
	})
	eventually(t, "both commands run on c", func() bool { found, _ := filepath.Glob(started + "*"); return len(found) == 2 })
	c.kill()
	runs.Wait()
	until("warning: c is ")
	until("for a selected node to return")
	expectEach(t, a, dir, []string{"--require", "label=lab", "--nonall", "echo up"}, 1, "b\tup\n", "meshnode: c is ")
}
