//go:build e2e

package main_test

import (
	"cmp"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/testkit/drawn/play"
	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

var (
	firstProgram = flag.Int("commands.first", 0, "the seed of the first program of TestCommandsMatchLocalRun")
	programCount = flag.Int("commands.count", 0, "the number of its programs (default 40, or 500 in a long run)")
)

// habit is a step of a shell program, as people write it. In its code, ID stands for the name of an item, such as a,
// and IN for its file, raw/a.txt.
type habit struct {
	code string
	// cause, if set, lets the run fail with a message that has this text. Any other habit must give the local result.
	cause string
	// isFinal means that it changes its input, so no step and no second run may follow.
	isFinal bool
	// needsWaiter means that only a submitter that waits can check or apply it.
	needsWaiter bool
}

var habits = []habit{
	// Reading.
	{code: `cat IN | wc -l`},
	{code: `cat ref/*.txt | wc -c`},
	{code: `cat *.tsv | sort | head -n 2`},
	{code: `for f in ref/*.txt; do wc -l < "$f"; done`},
	{code: `cat raw/ID.json | tr a-z A-Z`},
	{code: `f=IN; cat "${f%.txt}.json" | wc -c`},
	{code: `cat "$(dirname IN)/$(basename IN .txt).json" | wc -w`},
	{code: `grep -c -f ref/words.txt IN | cat`},
	{code: `find ref -type f | sort`},
	{code: `(cd ref && ls) | wc -l`},
	{code: `find -name '*.tsv' | sort`},
	{code: `find -L -name '*.tsv' | sort`},
	{code: `grep -rl --include '*.txt' sloe | sort`},
	{code: `(cd ref && cat words.txt) | wc -l`},
	{code: `. ./.conf; echo "$RATE"`},
	{code: `./bin/count.sh ID`},
	{code: `[ -f absent.txt ] || echo none`},
	{code: `diff <(sort IN) IN | wc -l`},
	{code: `echo ID{1..3}`},
	{code: `xargs cat < list.txt | wc -l`, cause: "ref/words.txt"},
	{code: `cat ../beside.txt | wc -l`, cause: "../beside.txt"},

	// Writing.
	{code: `wc -l < IN > out/ID.n`},
	{code: `sort -r -o out/ID.sorted IN`},
	{code: `mkdir -p new/deep && cp IN new/deep/`},
	{code: `cat IN old.txt > raw/ID.both`},
	{code: `echo done > .done-ID`},
	{code: `echo same > same.txt`},
	{code: `cp -n IN targets/ID || true`},
	{code: `(set -C; echo new > targets/ID) 2> /dev/null || true`},
	{code: `echo ID > ../shelf/ID.out`, cause: "shelf", needsWaiter: true},
	{code: `echo ID | awk '{ print > ("out/" $1 ".hid") }'`, cause: "--file out", needsWaiter: true},

	// Appending.
	{code: `echo ID >> rows.log`},
	{code: `echo ok >> rows.log`},
	{code: `grep lime IN >> found.log || true`},
	{code: `wc -c < IN >> new.log`},
	{code: `echo ID | tee -a out/all.log`},
	{code: `[ -f head.log ] || echo name > head.log; echo ID >> head.log`, cause: "head.log"},
	{code: `echo ID | awk '{ print >> ("rows" ".log") }'`, cause: "rows.log"},

	// Sharing a scratch name.
	{code: `sort IN > scratch; wc -l < scratch; rm scratch`},
	{code: `sort IN > tmp.out; wc -l < tmp.out`, cause: "tmp.out"},
	{code: `t=$(mktemp); cat IN > "$t"; wc -l < "$t"`},

	// Changing the input.
	{code: `gzip -n IN`, isFinal: true},
	{code: `mv IN out/`, isFinal: true},
	{code: `mv IN raw/ID.done`, isFinal: true},
	{code: `sed -i s/e/E/ IN`, isFinal: true},
	{code: `tac IN > tmp.ID && mv tmp.ID IN`, isFinal: true},
	{code: `rm -f raw/ID.json`, isFinal: true},

	// Changing a link to a file.
	{code: `echo ID >> links/ID`, cause: "through the link"},
	{code: `sed -i s/o/O/ links/ID`, isFinal: true},
	{code: `rm links/ID && touch links/ID`, isFinal: true},
	{code: `rm links/ID`, isFinal: true},
	{code: `ln -sf ../old.txt links/ID`, isFinal: true, needsWaiter: true},
}

var (
	drawnItems = []string{"a", "b", "c"}
	drawnFiles = map[string]string{
		"raw/a.txt": "pear\nfig\n", "raw/b.txt": "lime\n", "raw/c.txt": "date\nplum\nsloe\n",
		"raw/a.json": "one\n", "raw/b.json": "two two\n", "raw/c.json": "three\n",
		"ref/words.txt": "pear\nsloe\n", "ref/more.txt": "x\n", "one.tsv": "2\n", "two.tsv": "1\n", "old.txt": "old\n", "out/keep": "kept\n",
		"rows.log": "id\n", "list.txt": "ref/words.txt\n", ".conf": "RATE=7\n", ".gitignore": "*.log\n*.n\n",
		"bin/count.sh": "#!/bin/sh\ncat \"raw/$1.json\" ref/more.txt | wc -l\n", "../beside.txt": "b\n", "../shelf/keep": "k\n",
		"links/keep": "k\n",
	}
)

// manner is a way to run code once for each item. It returns the commands of meshnode, and writes any script.
type manner func(dir, code string) [][]string

var manners = map[string]manner{
	"each with files": func(_, code string) [][]string {
		code = strings.NewReplacer("IN", "{}", "ID", "{/.}").Replace(code)
		return [][]string{{"each", "-k", ": {}; " + code, ":::", "raw/a.txt", "raw/b.txt", "raw/c.txt"}}
	},
	"each with names": func(_, code string) [][]string { return [][]string{eachByName(code, "-k")} },
	"each in a project": func(_, code string) [][]string {
		return [][]string{eachByName(code, "-k", "--project")}
	},
	"detached each": func(dir, code string) [][]string {
		name := filepath.Base(filepath.Dir(dir))
		return [][]string{eachByName(code, "--detach", "--name", name), {"job", "wait", name}, {"job", "result", name, "--files", "."}}
	},
	"script": func(dir, code string) [][]string {
		writeDrawnScript(dir, "for id in a b c; do\n"+withVariable(code)+"\ndone\n")
		return [][]string{{"submit", "--wait", "job.sh"}}
	},
	"Slurm array": func(dir, code string) [][]string {
		const head = "#!/bin/bash\n#SBATCH --array=1-3 --output=/dev/null\nid=$(echo a b c | cut -d ' ' -f $SLURM_ARRAY_TASK_ID)\n"
		writeDrawnScript(dir, head+withVariable(code)+"\n")
		return [][]string{{"submit", "--wait", "job.sh"}}
	},
}

func eachByName(code string, flags ...string) []string {
	code = strings.NewReplacer("IN", "raw/{}.txt", "ID", "{}").Replace(code)
	return slices.Concat([]string{"each"}, flags, []string{": {}; " + code, ":::"}, drawnItems)
}

func withVariable(code string) string {
	return strings.NewReplacer("IN", "raw/${id}.txt", "ID", "${id}").Replace(code)
}

func writeDrawnScript(dir, text string) {
	if err := os.WriteFile(filepath.Join(dir, "job.sh"), []byte(text), 0o644); err != nil {
		panic(err)
	}
}

// drawnProgram is what a seed stands for.
type drawnProgram struct {
	code   string
	causes []string
	manner string
	runs   int
}

func drawProgram(seed int) drawnProgram {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	names := slices.Sorted(maps.Keys(manners))
	p := drawnProgram{manner: names[r.IntN(len(names))], runs: 1 + r.IntN(2)}
	var steps []string
	for _, at := range r.Perm(len(habits))[:1+r.IntN(4)] {
		h := habits[at]
		steps = append(steps, h.code)
		if h.cause != "" {
			p.causes = append(p.causes, h.cause)
		}
		if h.needsWaiter && p.manner == "detached each" {
			p.manner = "each with names"
		}
		if h.isFinal {
			p.runs = 1
			break
		}
	}
	p.code = strings.Join(steps, "; ")
	return p
}

// TestCommandsMatchLocalRun runs drawn shell programs here, and on sandboxed nodes that share no disk with their submitter.
// The output and the files are equal, or the run fails and names the cause. A warning counts as wrong.
func TestCommandsMatchLocalRun(t *testing.T) {
	needs.Tools(t, "bash", "awk", "gzip", "tac")
	if _, err := sandbox.Probe(); err != nil {
		needs.NotRun(t, "there is no sandbox: %v", err)
	}
	count := 40
	if *programCount > 0 {
		count = *programCount
	} else if os.Getenv(needs.Long) != "" {
		count = 500
	}
	nodes, err := story.Parse("node one sandbox slots=2\nnode two sandbox slots=2\nnode user guest\n")
	if err != nil {
		t.Fatal(err)
	}

	startProcesses(t, nodes, func(d play.Driver) {
		refused := 0
		for seed := *firstProgram; seed < *firstProgram+count; seed++ {
			p := drawProgram(seed)
			isRefused, problem := p.compare(t, d, filepath.Join(d.Place("user").Home, fmt.Sprint("seed", seed)))
			if problem != "" {
				t.Errorf("seed %d, %s, %d runs: %s\n%s", seed, p.manner, p.runs, p.code, problem)
			}
			if isRefused {
				refused++
			}
		}
		t.Logf("%d of %d programs have failed and named the cause", refused, count)
	})
}

// compare runs the program both ways below root.
func (p drawnProgram) compare(t *testing.T, d play.Driver, root string) (isRefused bool, problem string) {
	local, remote := filepath.Join(root+"-local", "work"), filepath.Join(root, "work")
	for name, text := range drawnFiles {
		for _, file := range []string{filepath.Join(local, name), filepath.Join(remote, name)} {
			if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o755)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, id := range drawnItems {
		for _, dir := range []string{local, remote} {
			write(t, filepath.Join(dir, "targets", id), "old\n")
			if err := os.Symlink("../targets/"+id, filepath.Join(dir, "links", id)); err != nil {
				t.Fatal(err)
			}
		}
	}

	for range p.runs {
		var got, messages string
		for _, args := range manners[p.manner](remote, p.code) {
			reply := d.Run(t.Context(), play.Command{Node: "user", Dir: remote, Args: args})
			got = reply.Stdout
			messages += reply.Stderr
			if reply.Status != 0 && p.namesCause(t, d, args, messages) {
				return true, ""
			} else if reply.Status != 0 {
				return false, fmt.Sprintf("status %d: %s", reply.Status, messages)
			}
		}
		if strings.Contains(strings.ToLower(messages), "warning") {
			return false, messages
		}
		if want := p.runHere(t, local); p.ordered(got) != p.ordered(want) {
			return false, fmt.Sprintf("it prints %q, want %q; %s", got, want, messages)
		}
		if difference := treeDifference(t, root, root+"-local"); difference != "" {
			return false, difference + "; " + messages
		}
	}
	return false, ""
}

// namesCause reports whether the messages of a failed command, or the logs to which they refer, name an accepted cause.
func (p drawnProgram) namesCause(t *testing.T, d play.Driver, args []string, messages string) bool {
	if args[0] == "job" {
		messages += d.Run(t.Context(), play.Command{Node: "user", Args: []string{"job", "logs", "--failed", args[2]}}).Stdout
	}
	return slices.ContainsFunc(p.causes, func(cause string) bool { return strings.Contains(messages, cause) })
}

func (p drawnProgram) runHere(t *testing.T, dir string) string {
	cmd := exec.Command("bash", "-c", "for id in a b c; do "+withVariable(p.code)+"; done")
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "LANG=C.UTF-8", "TMPDIR=" + t.TempDir()}
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", p.code, err)
	}
	return string(out)
}

// ordered sorts the output of an array, whose lines are interleaved.
func (p drawnProgram) ordered(output string) string {
	if p.manner != "Slurm array" {
		return output
	}
	return sortedLines(output)
}

func sortedLines(text string) string { return strings.Join(slices.Sorted(strings.Lines(text)), "") }

// treeDifference describes the first difference between two directories, or is "". The rows of a log may have any order.
func treeDifference(t *testing.T, gotDir, wantDir string) string {
	read := func(dir string) map[string]string {
		files := map[string]string{}
		err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
			switch {
			case err != nil || e.Name() == "job.sh":
				return err
			case e.Name() == ".meshnode-backup":
				return fs.SkipDir
			case e.IsDir():
				files[name] = "a directory"
				return nil
			}
			content, err := os.ReadFile(filepath.Join(dir, name))
			if files[name] = string(content); strings.HasSuffix(name, ".log") {
				files[name] = sortedLines(files[name])
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return files
	}

	got, want := read(gotDir), read(wantDir)
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(got))) {
		if got[name] != want[name] {
			return fmt.Sprintf("%s is %q, want %q", name, got[name], want[name])
		}
	}
	return ""
}
