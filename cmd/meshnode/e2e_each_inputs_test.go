//go:build e2e

package main_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// eachNamesUnsentFiles checks commands that succeed although they lack a local file.
func eachNamesUnsentFiles(t *testing.T, a *process) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"data/a.txt": "1\n", "data/b.txt": "2\n", "tool": "cat data/$1.txt\n", "run.sh": "cat data/$1.txt\n", ".gitignore": "tool\n",
	} {
		write(t, filepath.Join(dir, name), text)
	}
	for _, c := range []struct {
		args []string
		want string // in the advice, or "" for none
	}{
		{[]string{"cat data/{}.txt 2>/dev/null | wc -l", ":::", "a", "b"}, "each --transferfile 'data/{}.txt' 'cat"},
		{[]string{"--project", "sh ./tool {} 2>/dev/null | wc -l", ":::", "a"}, "each --file tool --project"},
		{[]string{"ls {} 2>/dev/null | wc -l", ":::", "data"}, "each --transfer 'ls"},
		{[]string{"cat $(echo data/{}.txt) | wc -l", ":::", "a"}, "before the command, add --transferfile"},
		{[]string{"cat data/a.txt {} 2>/dev/null | wc -l", ":::", "data/a.txt", "data/b.txt"}, "each --file data/a.txt 'cat"},
		{[]string{"--transferfile", "data/{}.txt", "--file", "run.sh", "sh run.sh {}", ":::", "a"}, ""},
		{[]string{"--transfer=false", "test -n {}", ":::", "data"}, ""},
		{[]string{"echo {}", ":::", "data"}, ""},
	} {
		_, advice, status := a.work(dir, "", c.args...)
		if status != 0 || !strings.Contains(advice, c.want) || c.want == "" && advice != "" {
			t.Errorf("each %q: got status %d, and want %q in:\n%s", c.args, status, c.want, advice)
		}
	}
}

// namedVariablesTravel needs a node a that runs no commands, and is thus no recipient of the jobs of b.
func namedVariablesTravel(t *testing.T, a, b *process) {
	dir := t.TempDir()
	defer func(env []string) { b.env = env }(b.env)
	b.env = append(b.env, "TEST_DEPTH=7", "TEST_OTHER=8", "TEST_TOKEN=correct-horse", "BASH_FUNC_show%%=() { echo $1=$TEST_DEPTH; }")
	needs.Tools(t, "python3")
	venv := filepath.Join(t.TempDir(), "venv")
	if out, err := exec.CommandContext(t.Context(), "python3", "-m", "venv", "--without-pip", venv).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var most []string
	for i := range protocol.MaxEnv {
		most = append(most, fmt.Sprintf("--env=V%d=1", i))
	}
	for _, c := range []struct {
		args          []string
		want, warning string
	}{
		{[]string{"echo {}=$TEST_DEPTH; env | grep -c ^TEST_"}, "x=7\n1", ""},
		{[]string{"show"}, "x=7", ""},
		{[]string{"--python-env", venv, "show {} | cat"}, "x=7", ""}, // its launcher runs in sh, which may drop functions
		{append(most, "show {}; env | grep -c '^V[0-9]'"), "x=7\n256", ""},
		{[]string{"echo {}=$TEST_TOKEN"}, "x=", "--secret TEST_TOKEN"},
		{[]string{"--env", "TEST_TOKEN", "echo {}=$TEST_TOKEN"}, "x=correct-horse", "in clear text"},
		{[]string{"--env", "_", "env | grep ^TEST_ | sort; : {}"}, "TEST_DEPTH=7\nTEST_OTHER=8", "TEST_TOKEN"},
	} {
		args := append(append([]string{"each"}, c.args...), ":::", "x")
		if got := b.expect(dir, 0, c.warning, args...); got != c.want {
			t.Errorf("%q printed %q, want %q", args, got, c.want)
		}
	}

	job := b.expect(dir, 3, "", "submit", "--wait", "--parsable", "--", "echo depth $TEST_DEPTH; exit 3")
	for _, other := range []*process{a, b} { // the second retry needs the first to have shared the variable again
		job = other.expect(dir, 1, "", "job", "retry", "--wait", job)
		if logs := other.must("job", "logs", job); !strings.Contains(logs, "depth 7\n") {
			t.Errorf("the retry from %s logged:\n%s", other.name, logs)
		}
	}
	all := b.expect(dir, 3, "", "submit", "--wait", "--parsable", "--env", "_", "--", "exit 3")
	a.expect(dir, 1, "retry it there", "job", "retry", all)
	b.expect(dir, 0, "--secret TEST_TOKEN instead", "submit", "--wait", "--env", "TEST_TOKEN", "--", "true")
	write(t, filepath.Join(dir, "in.txt"), "x\n")
	b.expect(dir, 0, "--secret TEST_TOKEN instead", "run", "--env", "TEST_TOKEN", "--map", "exec:cat", "--in", "in.txt")
	a.expect(dir, 1, "GPU", "submit", "--gpus", "1", "--project=all", "--", "true")
}

// TestLaterMemberRetriesWithVariables has the key come from a member that has neither submitted nor run the job.
func TestLaterMemberRetriesWithVariables(t *testing.T) {
	m, dir := newMachine(t), t.TempDir()
	a := m.start("a")
	b := m.start("b", "--allow-exec", "--join", a.invite())
	m.meets(a, b)
	b.env = append(b.env, "TEST_DEPTH=7")
	shared := b.expect(dir, 3, "", "submit", "--wait", "--safe", "--parsable", "--", "echo depth $TEST_DEPTH; exit 3")
	private := b.expect(dir, 3, "", "submit", "--wait", "--safe", "--parsable", "--env", "_", "--", "exit 3")
	b.must("stop")

	late := m.start("late", "--allow-exec", "--join", a.invite())
	m.meets(a, late)
	retry := late.expect(dir, 1, "", "job", "retry", "--wait", shared)
	if logs := late.must("job", "logs", retry); !strings.Contains(logs, "depth 7\n") {
		t.Errorf("the retry logged:\n%s", logs)
	}
	late.expect(dir, 1, "retry it there", "job", "retry", private)
}
