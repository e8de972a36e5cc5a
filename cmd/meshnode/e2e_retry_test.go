//go:build e2e

package main_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// userDir is a directory in which a user works on a node.
type userDir struct {
	*testing.T
	node *process
	dir  string
}

// put writes files, which are given as NAME=CONTENT.
func (u userDir) put(files ...string) {
	for _, file := range files {
		name, content, _ := strings.Cut(file, "=")
		write(u.T, filepath.Join(u.dir, name), content)
	}
}

func (u userDir) remove(name string) {
	if err := os.RemoveAll(filepath.Join(u.dir, name)); err != nil {
		u.Fatal(err)
	}
}

func (u userDir) expect(status int, complaint string, args ...string) string {
	u.Helper()
	node := *u.node
	node.t = u.T
	return node.expect(u.dir, status, complaint, args...)
}

// fails submits a job that fails, and returns its ID.
func (u userDir) fails(args ...string) string {
	u.Helper()
	job := u.expect(0, "", args...)
	u.expect(1, "failed", "job", "wait", job)
	return job
}

// retry retries a job, and checks the status of that command and the output under the first job's ID.
func (u userDir) retry(job string, status int, note, output string, args ...string) {
	u.Helper()
	u.expect(status, note, append([]string{"job", "retry", "--wait", job}, args...)...)
	wantText(u.T, "the output", u.expect(status, "following the job to its latest retry", "job", "result", job), output)
}

func TestRetryRunsCurrentFiles(t *testing.T) {
	a := newMachine(t).start("a", "--allow-exec")
	for name, test := range map[string]func(userDir){
		"project":       retriesProject,
		"slurm":         retriesSlurmScript,
		"plain":         retriesPlainScript,
		"first file":    retriesWithFirstFile,
		"each":          retriesEach,
		"stale":         retryKeepsNoStaleResult,
		"dependent":     dependentFollowsRetry,
		"appends":       retryRepeatsNoRow,
		"checkpoint":    retryAsksAboutCheckpoint,
		"stand-in":      retryKeepsStandIn,
		"elsewhere":     retriesElsewhere,
		"no dependency": retryNeedsItsDependency,
	} {
		t.Run(name, func(t *testing.T) { test(userDir{t, a, t.TempDir()}) })
	}
}

const listsFiles = "echo $(find $(echo .) -type f ! -path './.meshnode*' ! -name 'slurm-*' | sort); "

func retriesProject(u userDir) {
	u.put("main.sh="+listsFiles+". ./model.sh; echo $RATE >rate; [ $RATE = 1 ]", "model.sh=RATE=100", "old/x=", "notes=", ".gitignore=*.log")
	job := u.fails("submit", "--project", "main.sh")

	u.put("model.sh=RATE=1", "new/y=", "debug.log=", ".env=TOKEN=1", "new/token=1", ".meshnodeignore=notes")
	u.remove("old")
	u.retry(job, 0, "with a new .meshnodeignore, model.sh, new/y, without notes, old/x;", "./.gitignore ./main.sh ./model.sh ./new/y")
	wantContent(u.T, filepath.Join(u.dir, "rate"), "1\n")
	u.expect(0, "latest retry", "job", "wait", job)
}

func retriesSlurmScript(u userDir) {
	u.put("job.sh=#!/bin/sh\n#SBATCH --ntasks=1\n"+listsFiles+"cat input >&2", "gone=")
	job := u.fails("submit", "job.sh")

	u.put("large=")
	if err := os.Truncate(filepath.Join(u.dir, "large"), 2<<30); err != nil {
		u.Fatal(err)
	}
	u.expect(1, `the largest new file is "large"`, "job", "retry", job)
	u.remove("large")

	u.put("input=1", ".hidden=", "token=1")
	u.remove("gone")
	u.retry(job, 0, "with a new input, without gone;", "./input ./job.sh")

	u.put("array.sh=#!/bin/sh\n#SBATCH --array=1-2\nfalse")
	job = u.fails("submit", "array.sh")
	u.put("array.sh=#!/bin/sh\n#SBATCH --array=1-3\ntrue")
	u.expect(1, "the #SBATCH lines of array.sh have changed", "job", "retry", job)

	u.put("timed.sh=#!/bin/sh\n#SBATCH --time=5\nfalse")
	job = u.fails("submit", "timed.sh")
	u.put("timed.sh=#!/bin/sh\n#SBATCH --time=5\n#SBATCH --array=1-3\ntrue")
	u.expect(1, "the #SBATCH lines of timed.sh have changed", "job", "retry", job)
}

func retriesPlainScript(u userDir) {
	needs.Tools(u.T, "python3")
	u.node.must("put", "/etc/passwd", "/shared")
	u.put("p/main.py=import model", "p/model.py=exit(1)", "p/data/a=1", "p/unrelated.py=", "beside=old")
	u.dir = filepath.Join(u.dir, "p")
	job := u.fails("submit", "--file", "data", "--file", "../beside", "--file", "mesh:/shared", "main.py")

	u.put("model.py=import extra", "data/b=2", "data/token=1", "../beside=new",
		"extra.py=import glob; print(*sorted(glob.glob('*.py') + glob.glob('data/*') + glob.glob('shared')), open('../beside').read())")
	u.retry(job, 0, "", "data/a data/b extra.py main.py model.py shared new")
}

func retriesWithFirstFile(u userDir) {
	job := u.fails("submit", "--", "cat", "late")
	u.put("late=here")
	u.retry(job, 0, "with a new late;", "here")
}

func retriesEach(u userDir) {
	u.put("check.sh=exit 1", "one/x=good\n", "two/x=bad\n", "two/y=bad\n", "two/z=good z\n")
	job := u.fails("each", "--detach", "--transfer", "--basefile", "check.sh", "sh check.sh {}", ":::", "one", "two")

	u.put(`check.sh=cat "$1"/* && ! grep -q bad "$1"/*`)
	u.retry(job, 1, "rerunning 2 of 2 commands with a new check.sh;", "good\nbad\nbad\ngood z")
	u.put("one/x=later\n", "one/y=", "two/x=fixed\n", "two/w=new\n", "two/empty=")
	u.expect(1, "you have changed one/x, one/y, which only finished commands use", "job", "retry", job)
	u.put("one/x=good\n")
	u.remove("one/y")
	u.remove("two/y")
	u.retry(job, 0, "rerunning 1 of 2 commands with a new two/empty, two/w, two/x, without two/y;", "good\nnew\nfixed\ngood z")
}

func retryKeepsNoStaleResult(u userDir) {
	const array = "#!/bin/sh\n#SBATCH --array=1-2 --output=/dev/null\nsh check.sh in/$SLURM_ARRAY_TASK_ID"
	for _, submit := range [][]string{
		{"each", "--detach", "sh check.sh {}", ":::", "in/1", "in/2"},
		{"each", "--detach", "sh check.sh in/{}", ":::", "1", "2"},
		{"each", "--detach", "--project", "sh check.sh {}", ":::", "in/1", "in/2"},
		{"submit", "array.sh"},
	} {
		u.dir = u.TempDir()
		u.put("array.sh="+array, "check.sh=grep -q good $1", "in/1=good", "in/2=fine")
		job := u.fails(submit...)

		u.put("check.sh=grep -q -e good -e fine $1", "in/1=good too")
		u.expect(1, "you have changed in/1, which only finished commands use", "job", "retry", job)
		u.put("in/1=good", "in/2=fine too")
		u.expect(0, "rerunning 1 of 2", "job", "retry", "--wait", job)
	}
}

func dependentFollowsRetry(u userDir) {
	u.put("main.sh=exit 1")
	first := u.fails("submit", "main.sh")
	early := u.fails("submit", "--after", first, "--", "cat made")
	u.put("main.sh=echo 1 >made")
	u.expect(0, "", "job", "retry", first)

	wantText(u.T, "the output", u.expect(0, "", "submit", "--wait", "--after", first, "--", "cat made"), "1")
	u.retry(early, 0, "", "1", "--after", first)
}

func retryRepeatsNoRow(u userDir) {
	u.put("rows=0\n", "input=", "verdict=false")
	const script = "echo 1 >>rows; cat rows input; rm input; mkdir out; : >out/part; sh verdict"
	u.expect(1, "", "submit", "--wait", "--name", "appends", "--project", "--", "set -e; "+script)

	u.put("verdict=true")
	u.retry("appends", 0, "with a new verdict;", "0\n1")
	wantContent(u.T, filepath.Join(u.dir, "rows"), "0\n1\n")
}

func retryAsksAboutCheckpoint(u userDir) {
	u.put("word=a\n", "rows=")
	const script = `cat word >>rows; cat word >>"$MESHNODE_CHECKPOINT"; echo $(cat "$MESHNODE_CHECKPOINT") >&2; exit 1`
	job := u.fails("submit", "--project", "--", script)
	saved := func(want string) {
		u.Helper()
		into := u.TempDir()
		u.expect(0, "", "job", "result", job, "--checkpoint", "--files", into)
		wantContent(u.T, filepath.Join(into, ".meshnode-checkpoint", "state"), want)
	}

	u.put("word=a\n") // only its time changes
	u.expect(1, "resuming from 1 checkpoint", "job", "retry", "--wait", job)
	saved("a\na\n")

	u.put("word=b\n")
	u.expect(1, `its files have changed since ("word"); pass --resume`, "job", "retry", job)
	u.expect(1, "resuming from 1 checkpoint", "job", "retry", "--wait", "--resume", job)
	saved("a\na\nb\n")

	if err := os.Remove(filepath.Join(u.dir, "rows")); err != nil {
		u.Fatal(err)
	}
	u.expect(1, `you have removed "rows", which the checkpoint has changed`, "job", "retry", "--resume", job)

	u.put("rows=mine\n")
	u.expect(1, `both you and the checkpoint have changed "rows"`, "job", "retry", "--resume", job)
	u.expect(1, "rerunning", "job", "retry", "--wait", "--resume=false", job)
	saved("b\n")
	wantContent(u.T, filepath.Join(u.dir, "rows"), "mine\nb\n")
}

func retryKeepsStandIn(u userDir) {
	u.put("main.sh=echo first; exit 1")
	job := u.fails("submit", "--project", "main.sh")

	u.put("fixed.sh=echo second; exit 1")
	u.retry(job, 1, "", "second", "fixed.sh")
	u.retry(job, 1, "", "second")
	u.put("fixed.sh=echo third; exit 1")
	u.retry(job, 1, "", "third")
	u.put("fixed.sh=echo fourth; exit 1")
	u.retry(job, 1, "", "fourth", "fixed.sh")
	u.put("main.sh=echo last")
	u.retry(job, 0, "", "last")
}

func retriesElsewhere(u userDir) {
	u.put("main.sh=. ./model.sh; echo $RATE | tee rate; exit 1", "model.sh=RATE=100", "lib/a=", "lib/b=")
	job := u.fails("submit", "--project", "main.sh")
	u.put("model.sh=RATE=2")

	forgetful := *u.node
	forgetful.env = append(slices.Clip(forgetful.env), "XDG_STATE_HOME="+u.TempDir())
	userDir{u.T, &forgetful, u.dir}.expect(1, "the stored version of model.sh", "job", "retry", job)

	other := userDir{u.T, u.node, u.TempDir()}
	other.retry(job, 1, "with the stored files", "100")
	wantFiles(u.T, other.dir, "")

	other.put("main.sh=. ./model.sh; echo $RATE lib/*; [ $RATE = 2 ]")
	other.expect(1, "the stored version of lib/a, lib/b, model.sh", "job", "retry", job, "main.sh")
	other.expect(1, "the stored version of model.sh", "job", "retry", job, filepath.Join(u.dir, "main.sh"))
	other.put("model.sh=RATE=3", "lib/a=", "lib/c=", "lib/token=1", "lib/big=", ".meshnodeignore=big")
	other.retry(job, 1, "with a new lib, main.sh, model.sh", "3 lib/a lib/c", "main.sh", "--file", "model.sh", "--file", "lib")

	u.put("main.sh=. ./model.sh; echo $RATE lib/*")
	u.retry(job, 0, "", "2 lib/a lib/b")
}

func retryNeedsItsDependency(u userDir) {
	prepare := []string{"submit", "--return", "made", "--", "echo 1 >made"}
	first := u.expect(0, "", prepare...)
	u.put("main.sh=exit 1")
	job := u.fails("submit", "--after", first, "main.sh")
	u.expect(0, "", "job", "rm", first)

	u.put("main.sh=cat made")
	u.expect(1, "name the new job with --after", "job", "retry", job)
	u.retry(job, 0, "", "1", "--after", u.expect(0, "", prepare...))
}

func TestFinishedCommandsStay(t *testing.T) {
	a := newMachine(t).start("a", "--allow-exec", "--slots", "2")
	for end, flags := range map[string][]string{"canceled": nil, "expired": {"--expire", "3s"}} {
		t.Run(end, func(t *testing.T) {
			u := userDir{t, a, t.TempDir()}
			gate := filepath.Join(u.dir, "gate")
			// The output is too large to travel in a receipt.
			command := "if [ {} = quick ]; then seq 100000; else [ -e " + gate + " ] || sleep 600; echo slow; fi"
			job := u.expect(0, "", append(append([]string{"each", "--detach"}, flags...), command, ":::", "quick", "slow")...)
			eventually(t, "one command has finished", func() bool { return a.jobStatus(job).CommandsDone == 1 })
			if flags == nil {
				if left := time.Until(*a.jobStatus(job).RunUntil); left < 358*24*time.Hour {
					t.Errorf("a detached job may run for %v", left)
				}
				a.must("job", "cancel", job)
			}
			u.expect(1, "", "job", "wait", job)
			a.must("gc", "--all")

			u.put("gate=")
			u.expect(0, "rerunning 1 of 2", "job", "retry", "--wait", job)
			if out := u.expect(0, "", "job", "result", job); !strings.HasSuffix(out, "\n100000\nslow") {
				t.Errorf("the result has %d bytes", len(out))
			}
		})
	}
}

func TestPlainCommandKnowsItsNode(t *testing.T) {
	a, dir := newMachine(t).start("a", "--allow-exec"), t.TempDir()
	const prints = "echo $MESHNODE_NODE $MESHNODE_DIR"
	wantText(t, "a script's variables", a.expect(dir, 0, "", "submit", "--wait", "--", prints), "a "+a.home)
	wantText(t, "a command's variables", a.expect(dir, 0, "", "each", prints+" #", ":::", "1"), "a "+a.home)

	job := a.expect(dir, 0, "", "submit", "--", "echo so far >progress; echo started; sleep 600")
	eventually(t, "the script has started", func() bool { return strings.Contains(a.must("job", "logs", job), "\nstarted") })
	a.expect(dir, 1, " cat FILE", "job", "result", job)
	wantText(t, "the running script's file", a.expect(dir, 0, "", "ssh", job, "cat", "progress"), "so far")
	a.must("job", "cancel", job)
}
