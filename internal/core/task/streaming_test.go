package task_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// streamingJobs runs jobs of commands in real subprocesses.
type streamingJobs struct {
	t *testing.T
	b *blocks
	r *task.Runner
}

func newCommands(t *testing.T) *streamingJobs {
	pool := subprocess.NewPool(subprocess.Config{Size: 1, Dir: t.TempDir()})
	t.Cleanup(func() { _ = pool.Close() })
	b, dir := newBlocks(), t.TempDir()
	t.Cleanup(func() { noScratch(t, dir) })
	return &streamingJobs{t, b, withChildren(pool, task.Config{Store: b, Inputs: b, Dir: dir})}
}

func run(command string) *protocol.Program {
	return &protocol.Program{Kind: protocol.Exec, Command: command}
}

// job returns a job with one split per file. Reduce and combine may be "".
func (c *streamingJobs) job(version uint, files []string, mapper, reduce, combine string) *protocol.Manifest {
	stages := []protocol.Stage{{Kind: protocol.MapStage, Steps: steps(run(mapper))}}
	if reduce != "" {
		stages[0].Partitions = 1
		stages = append(stages, protocol.Stage{Kind: protocol.ReduceStage, Tasks: 1, Steps: steps(run(reduce))})
	}
	if combine != "" {
		stages[0].Combine = run(combine)
	}
	size := 0
	for _, f := range files {
		size = max(size, len(f))
	}
	m := c.b.job(c.t, files, int64(size), append(stages, protocol.Stage{Kind: protocol.ConcatStage, Tasks: 1})...)
	m.Version = version
	return m
}

func (c *streamingJobs) result(m *protocol.Manifest) string {
	c.t.Helper()
	return c.b.read(c.t, runAll(c.t, c.r, m).Result)
}

// TestResultsAreRecords checks that the outputs of consecutive tasks are separated by a newline,
// and that binary output and the last task's output are unchanged.
func TestResultsAreRecords(t *testing.T) {
	c := newCommands(t)
	for _, one := range []struct {
		files        []string
		mapper, want string
	}{
		{[]string{"a\n", "b\n"}, `wc -l | tr -d ' \n'`, "1\n1"},
		{[]string{"a\n"}, `tr -d '\n'`, "a"},
		{[]string{"a\n", "b\n", "c\n"}, `grep -v b | tr -d '\n' || true`, "a\nc"},
		{[]string{"a\n", "b\n"}, `tr 'ab\n' '\000\001\002'`, "\x00\x02\x01\x02"},
		{[]string{"a\n", "b\n"}, "cat", "a\nb\n"},
	} {
		if got := c.result(c.job(protocol.ManifestVersion, one.files, one.mapper, "", "")); got != one.want {
			t.Errorf("%s: %q, not %q", one.mapper, got, one.want)
		}
	}
	if got := c.result(c.job(2, []string{"a\n", "b\n"}, `tr -d '\n'`, "", "")); got != "ab" {
		t.Errorf("a job with an older manifest gives %q", got)
	}
}

// TestCombinersInAnyOrder checks that a combiner may print its input keys in any order, as awk does
// when it iterates over an array.
func TestCombinersInAnyOrder(t *testing.T) {
	c := newCommands(t)
	const sums = `awk '{c[$1] += $2} END {for (k in c) print k "\t" c[k]}' | sort -r`
	m := c.job(protocol.ManifestVersion, []string{"b\t1\n", "a\t1\n", "c\t2\n"}, "cat; printf 'a\t5\nb\t5\nc\t5\n'", "cat", sums)
	if got := c.result(m); got != "a\t5\na\t6\na\t5\nb\t6\nb\t5\nb\t5\nc\t5\nc\t5\nc\t7\n" {
		t.Errorf("%q", got)
	}
}

const splitsAtTabs = `awk -F '\t' 'NF < 2 { print "not enough values" > "/dev/stderr"; exit 1 } { print $1 "=" $2 }'`

// TestKeysHaveTabs checks that programs written for Hadoop Streaming get the tab that they split
// on, while other programs read the lines unchanged.
func TestKeysHaveTabs(t *testing.T) {
	c := newCommands(t)
	files := []string{"b\n", "a\n", "b\n"}
	for reduce, want := range map[string]string{
		splitsAtTabs: "a=\nb=\nb=\n", "uniq": "a\nb\n", "cat": "a\nb\nb\n",
		`awk '{ c[$0]++ } END { print c["b"] }'`: "2\n",
	} {
		if got := c.result(c.job(protocol.ManifestVersion, files, "cat", reduce, "")); got != want {
			t.Errorf("%s: %q, not %q", reduce, got, want)
		}
	}
	combine := `awk -F '\t' 'NF < 2 { exit 1 } { print }'`
	if got := c.result(c.job(protocol.ManifestVersion, files, "cat", splitsAtTabs, combine)); got != "a=\nb=\nb=\n" {
		t.Errorf("with a combiner: %q", got)
	}
}

// TestNonUTF8Input checks that no line is skipped for being invalid UTF-8, and that valid input is
// still read as UTF-8.
func TestNonUTF8Input(t *testing.T) {
	c := newCommands(t)
	latin := "ERROR caf\xe9\nfine\nERROR plain\n"
	if got := c.result(c.job(protocol.ManifestVersion, []string{latin}, "grep ERROR", "", "")); got != "ERROR caf\xe9\nERROR plain\n" {
		t.Errorf("Latin-1: %q", got)
	}
	late := strings.Repeat("é", (64<<10)) + "\n" + latin
	if got := c.result(c.job(protocol.ManifestVersion, []string{late}, "grep -c ERROR", "", "")); got != "2\n" {
		t.Errorf("Latin-1 after a lot of UTF-8: %q", got)
	}
	if got := c.result(c.job(protocol.ManifestVersion, []string{"é\n"}, "echo $LANG; wc -m", "", "")); got != "C.UTF-8\n2\n" {
		t.Errorf("UTF-8: %q", got)
	}
	m := c.job(protocol.ManifestVersion, []string{latin}, "echo $LANG", "", "")
	out, err := c.r.Run(t.Context(), task.Work{Manifest: m, Inputs: []protocol.Input{{CID: m.Stages[0].Splits}}})
	if err != nil || !strings.Contains(string(out.Log), "LANG=C") {
		t.Errorf("the log does not mention the locale: %q, %v", out.Log, err)
	}
	m.Env = []string{"LANG=en_US.ISO-8859-1"}
	if got := c.result(m); got != "en_US.ISO-8859-1\n" {
		t.Errorf("explicit LANG: %q", got)
	}
}

func TestHomeIsTheUsers(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	if err := os.WriteFile(filepath.Join(home, ".greeting"), []byte("hello\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := newCommands(t)
	m := c.job(protocol.ManifestVersion, []string{"x\n"}, "cat ~/.greeting; ls -A", "", "")
	if got := c.result(m); got != "hello\n" {
		t.Errorf("%q", got)
	}
	m.Env = []string{"HOME=/none"}
	m.Stages[0].Steps = steps(run("echo ~"))
	if got := c.result(m); got != "/none\n" {
		t.Errorf("another home: %q", got)
	}
}
