//go:build e2e

package main_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestStatusOnTerminal(t *testing.T) {
	a, dir := newMachine(t).start("a", "--allow-exec", "--slots", "1"), filepath.Join(t.TempDir(), "not UTF-8 \xff")
	if err := os.Mkdir(dir, 0o700); err != nil { // macOS refuses the name
		dir = t.TempDir()
	}
	write(t, filepath.Join(dir, "train.sh"), "echo 1 >loss.txt; echo diverged >&2; exit $1")
	git := exec.Command("sh", "-c", "git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm first && git rev-parse HEAD")
	git.Dir = dir
	commit, err := git.Output()
	if err != nil {
		t.Fatal(err)
	}
	shows := func(job string, wanted ...string) {
		t.Helper()
		s := a.onTerminal(dir, "job", "status", job)
		s.exits(0)
		s.press("", wanted[len(wanted)-1])
		for _, want := range wanted {
			if !strings.Contains(s.text(), want) || strings.Count(s.text(), "\n") > 10 {
				t.Errorf("the status of %s lacks %q, or is too long:\n%s", job, want, s.text())
			}
		}
	}

	a.expect(dir, 0, "", "submit", "--name", "good", "--project", "train.sh", "0")
	a.must("job", "wait", "good")
	shows("good", "succeeded after", "train.sh 0", "commit "+string(commit[:12]), "loss.txt", "job result good --files .")

	a.expect(dir, 3, "job retry bad [SCRIPT]", "submit", "--name", "bad", "--wait", "train.sh", "3")
	shows("bad", "exit status 3", "diverged", "job logs bad", "job retry bad")

	// A name that has passed to a newer job must not lead there.
	older := a.expect(dir, 0, "", "submit", "--name", "twice", "train.sh", "1")
	a.expect(dir, 0, "", "submit", "--name", "twice", "--wait", "train.sh", "0")
	shows(older, "job retry "+older)
	a.must("job", "retry", older)
	shows(older, "see its retry", "job status twice-retry1")

	a.expect(dir, 0, "", "submit", "--name", "sweep", "--preemptible", "--", "echo ready; sleep 1000")
	eventually(t, "the script runs", func() bool { return strings.Contains(a.must("job", "logs", "sweep"), "\nready") })
	a.expect(dir, 0, "", "submit", "--name", "urgent", "--", "sleep", "1000")
	eventually(t, "it gives way", func() bool { return strings.Contains(a.must("job", "status", "sweep"), "preempted by") })
	shows("sweep", "preempted", "start over", "job urgent", "job logs -f sweep")

	a.expect(dir, 0, "", "submit", "--name", "later", "--after", "urgent", "--", "true")
	shows("later", "waiting to start", "urgent", "job logs -f later")
}
