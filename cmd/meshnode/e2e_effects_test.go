//go:build e2e

package main_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestWritesArriveOrFail covers the writes that the drawn programs of TestCommandsMatchLocalRun do not make.
func TestWritesArriveOrFail(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--allow-exec", "--slots", "2", "--join", a.invite())
	m.meets(a, b)

	largeChangesStayBehind(t, a)
	credentialsStayBehind(t, a)
	dependentsGetEveryWrite(t, a)
	resumeKnowsDefaultReturns(t, a)
	jobsShareALog(t, a)
	linkOutOfTheDirectoryHasAHint(t, a)
	detachedJobsMissFiles(t, a)
	t.Run("rsync", func(t *testing.T) { rsyncSeesItsDestination(userDir{t, a, t.TempDir()}) })
	a.expect(t.TempDir(), 255, "command 2 needs a from command 1", "each", "-j1", ":::", "echo 1 >a", "cat a | wc -l")
}

func largeChangesStayBehind(t *testing.T, a *process) {
	const command = "truncate -s 1100M large; echo {} >small"
	dir := t.TempDir()
	a.expect(dir, 255, "--return", "each", command, ":::", "1")
	wantFiles(t, dir, "")

	a.expect(dir, 0, "", "each", "--return", "small", command, ":::", "1")
	wantContent(t, filepath.Join(dir, "small"), "1\n")
}

func credentialsStayBehind(t *testing.T, a *process) {
	const command = `echo "$API_TOKEN" >copy; : {}`
	dir := t.TempDir()
	a.expect(dir, 1, "it wrote a credential to copy", "each", "--env", "API_TOKEN=made-up-value-71", command, ":::", "1")
	wantFiles(t, dir, "")
	a.expect(dir, 0, "", "each", "--env", "API_TOKEN=made-up-value-71", "--return", "none", command, ":::", "1")
}

func dependentsGetEveryWrite(t *testing.T, a *process) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "rows"), "head\n")
	appends := a.expect(dir, 0, "", "each", "--detach", "echo {} >>rows", ":::", "1", "2", "3")
	wantText(t, "the rows", a.expect(dir, 0, "", "submit", "--wait", "--after", appends, "--", "sort rows"), "1\n2\n3\nhead")

	collides := a.expect(dir, 0, "", "each", "--detach", "echo {} >one", ":::", "1", "2")
	a.expect(dir, 1, "changed one in different ways", "submit", "--wait", "--after", collides, "--", "cat one")
}

func resumeKnowsDefaultReturns(t *testing.T, a *process) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "a"), "1")
	write(t, filepath.Join(dir, "b"), "1")
	each := []string{"each", "--joblog", "log", "--resume", "echo {}; printf x >>{}", ":::", "a"}
	wantText(t, "the first run", a.expect(dir, 0, "", each...), "a")
	wantText(t, "the second run", a.expect(dir, 0, "", append(each, "b")...), "b")
	wantContent(t, filepath.Join(dir, "a"), "1x")
}

func jobsShareALog(t *testing.T, a *process) {
	dir := t.TempDir()
	first := a.expect(dir, 0, "", "submit", "--", "echo ok >>log")
	second := a.expect(dir, 0, "", "submit", "--", "echo ok >>log")
	for _, job := range []string{first, second} {
		a.must("job", "wait", job)
		a.expect(dir, 0, "", "job", "result", job, "--files", ".")
	}
	wantContent(t, filepath.Join(dir, "log"), "ok\nok\n")
}

func linkOutOfTheDirectoryHasAHint(t *testing.T, a *process) {
	u := userDir{t, a, filepath.Join(t.TempDir(), "work")}
	u.put("../shelf/log=old\n", "other=")
	if err := os.Symlink("../shelf/log", filepath.Join(u.dir, "log")); err != nil {
		t.Fatal(err)
	}
	const flags = "--project --file ../shelf/log --return ../shelf/log --return ."
	u.expect(255, "write ../shelf/log in the command instead, and add "+flags, "each", "echo {} >>log", ":::", "1")

	u.expect(0, "", append(strings.Fields("each "+flags), "echo {} >>../shelf/log", ":::", "new")...)
	u.expect(0, "", append(strings.Fields("submit --wait "+flags), "--", "echo last >>../shelf/log")...)
	wantContent(t, filepath.Join(u.dir, "log"), "old\nnew\nlast\n")
}

func detachedJobsMissFiles(t *testing.T, a *process) {
	u := userDir{t, a, t.TempDir()}
	u.put("list=data/a", "data/a=1\n")
	const code = "cat made; echo >made; xargs cat <list | wc -l; seq 5000 >&2 #"
	const problem = "it did not find data/a, which only this machine has"
	u.expect(1, problem, "each", code, ":::", "1")

	for _, submit := range [][]string{{"each", "--detach", code, ":::", "1"}, {"submit", "--", code}} {
		job := u.expect(0, "", submit...)
		a.must("job", "wait", job)
		u.expect(1, problem, "job", "result", job)
		u.expect(1, "add --file data/a", "job", "result", job)
	}

	// A file is no input if the command has made it, or if it has appeared since the submission.
	u.remove("made")
	job := u.expect(0, "", "each", "--detach", "--file", "data/a", "cat $(echo made late); touch $(echo made); xargs cat <list #", ":::", "1")
	a.must("job", "wait", job)
	u.put("late=")
	for range 2 {
		wantText(t, "the output", u.expect(0, "", "job", "result", job, "--files", "."), "1")
	}
}

func rsyncSeesItsDestination(u userDir) {
	needs.Tools(u.T, "rsync")
	u.put("from/a=new", "from/b=theirs", "mirror/a=older", "mirror/extra=", "kept/b=mine")
	u.expect(0, "", "submit", "--wait", "--", "rsync -r --delete from/ mirror/; rsync -r --ignore-existing from/ kept")

	for name, want := range map[string]string{"mirror/a": "new", "mirror/b": "theirs", "kept/a": "new", "kept/b": "mine"} {
		wantContent(u.T, filepath.Join(u.dir, name), want)
	}
	if _, err := os.Lstat(filepath.Join(u.dir, "mirror/extra")); err == nil {
		u.Error("rsync --delete has left a file")
	}
}
