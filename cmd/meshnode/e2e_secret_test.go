//go:build e2e

package main_test

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestEachVerifiesCommands(t *testing.T) {
	m := newMachine(t)
	a := m.start("a", "--allow-exec")
	m.meets(a, m.start("b", "--allow-exec", "--join", a.invite()))
	out, errout, status := a.run("each", "--verify", "2", "-k", "printf {}; echo note >&2; echo .", ":::", "x", "y")
	if out != "x.\ny.\n" || errout != "note\nnote\n" || status != 0 {
		t.Errorf("status %d, output %q and %q", status, out, errout)
	}
	out, errout, status = a.run("each", "--verify", "2", "echo $$", ":::", "x")
	if out != "" || !strings.Contains(errout, "not deterministic") || status != 255 {
		t.Errorf("status %d, output %q and %q", status, out, errout)
	}
}

// TestSecrets follows a secret through real nodes. No output and no file of any node may contain it.
func TestSecrets(t *testing.T) {
	const value = "correct-horse-battery-staple"
	// leak prints the secret to standard error in two writes, and its length to standard output.
	const leak = `printf 'token %s' "${TOKEN%-*}" >&2; sleep 0.1; echo "-${TOKEN##*-} end" >&2; echo ${#TOKEN}`
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--allow-exec", "--join", a.invite())
	m.meets(a, b)
	dir := t.TempDir()
	file := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	input := file("input", "line\n")
	// expect runs a command, whose output must contain want but not the secret.
	expect := func(p *process, status int, want string, args ...string) string {
		t.Helper()
		out, errout, got := p.run(args...)
		if got != status || !strings.Contains(out+errout, want) || strings.Contains(out+errout, value) {
			t.Fatalf("%v exited with status %d, want %d and %q:\n%s%s", args, got, status, want, out, errout)
		}
		return strings.TrimSpace(out)
	}

	set := exec.Command(a.bin, "--dir", a.home, "secret", "set", "TOKEN")
	set.Stdin = strings.NewReader(value + "\n")
	if out, err := set.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	expect(a, 0, "TOKEN", "secret", "ls")
	expect(a, 2, "--file", "secret", "set", "OTHER", value)
	expect(a, 2, "name of a secret", "secret", "set", "OTHER="+value)

	expect(a, 0, "token *** end", "each", "--secret", "TOKEN", leak+"; : {}", ":::", "x")
	expect(a, 1, "token *** end", "run", "--secret", "TOKEN", "--map", "exec:"+leak+"; exit 3", "--in", input)
	expect(a, 0, "28\n", "run", file("job.yaml", "secrets: [TOKEN]\nin: input\nstages:\n  - name: length\n    map: 'exec:echo ${#TOKEN}'\n"))
	expect(a, 0, "output directory", "streaming", "--secret", "TOKEN", "-input", input, "-output",
		filepath.Join(dir, "out"), "-mapper", "sh -c 'printenv TOKEN >&2'", "-reducer", "NONE")
	script := expect(a, 0, "", "submit", "--secret", "TOKEN", "--", "sh", "-c", "printenv TOKEN; exit 3")
	a.run("job", "wait", script)
	expect(a, 0, "***", "job", "logs", script)
	expect(b, 1, "only its owner can retry it", "job", "retry", script)
	retried := expect(a, 0, "", "job", "retry", script)
	a.run("job", "wait", retried)
	expect(a, 0, "***", "job", "logs", retried)
	expect(a, 0, "***", "submit", "--wait", "--secret", "TOKEN", "--", "printenv", "TOKEN")
	const leaked = "its result contains the secret TOKEN"
	expect(a, 255, leaked, "each", "--secret", "TOKEN", "echo {} $TOKEN", ":::", "x")
	expect(a, 1, leaked, "run", "--secret", "TOKEN", "--map", "exec:printenv TOKEN", "--in", input)
	expect(a, 1, leaked, "submit", "--wait", "--secret", "TOKEN", "--return", "leaked", "--", "printenv TOKEN >leaked")
	expect(a, 1, "--memo", "run", "--secret", "TOKEN", "--memo", "--mode", "strict", "--map", "exec:cat", "--in", input)
	expect(b, 1, "no secret TOKEN", "run", "--secret", "TOKEN", "--map", "exec:cat", "--in", input)

	// Each front end passes on the request for verification, which one node cannot meet.
	const tooFew = "needs 2 different nodes"
	expect(a, 1, tooFew, "run", "--verify", "2", "--map", "exec:cat", "--in", input)
	expect(a, 1, tooFew, "run", file("spot.yaml", "policy: {spot_check: 5%}\nin: input\nstages:\n  - {name: copy, map: 'exec:cat'}\n"))
	expect(a, 1, tooFew, "streaming", "--verify", "2", "-input", input, "-output", filepath.Join(dir, "none"), "-mapper", "tac")
	expect(a, 255, tooFew, "each", "--verify", "2", "echo", ":::", "x")

	// The job outlives its submitter. It waits for its only recipient, and not for a node that joins.
	gate := filepath.Join(dir, "gate")
	job := expect(a, 0, "", "run", "--detach", "--secret", "TOKEN", "--in", input, "--map", "exec:until [ -e "+gate+" ]; do sleep 0.05; done; "+leak)
	c := m.start("c", "--allow-exec", "--join", a.invite())
	m.meets(a, b, c)
	expect(a, 0, "", "secret", "rm", "TOKEN")
	b.kill()
	eventually(t, "the job explains why it waits", func() bool {
		out, _, _ := c.run("job", "status", job)
		return strings.Contains(out, "secrets were not encrypted to it")
	})
	a.kill()
	file("gate", "")
	b = m.start("b", "--allow-exec")
	expect(b, 0, "", "job", "wait", job)
	expect(b, 0, "28\n", "job", "result", job)
	expect(b, 0, "token *** end", "job", "logs", job)
	expect(b, 0, "done", "job", "explain", job, "--json")

	b.kill()
	c.kill()
	err := filepath.WalkDir(m.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || path == a.bin || path == b.bin || path == c.bin {
			return nil // a task's files may vanish during the walk
		}
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(value)) {
			t.Errorf("%s contains the secret", path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
