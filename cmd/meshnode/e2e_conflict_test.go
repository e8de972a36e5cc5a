//go:build e2e

package main_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/history"
)

// TestNodesThatTakeTurnsKeepBothResults lets each of two nodes finish a script while the other is dead. The second one
// also serves the tree, which the first has changed meanwhile.
func TestNodesThatTakeTurnsKeepBothResults(t *testing.T) {
	m := newMachine(t)
	flags := []string{"--allow-exec", "--portable=false"}
	a := m.start("a", flags...)
	b := m.start("b", append(flags, "--join", a.invite())...)
	m.meets(a, b)
	script, file := filepath.Join(m.dir, "draw.sh"), filepath.Join(m.dir, "file")
	put := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		a.must("put", "--force", file, "/file")
	}
	if err := os.WriteFile(script, []byte("echo $MESHNODE_NODE $$ | tee drawn\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	put("old")

	a.must("pause")
	b.must("pause")
	job := strings.TrimSpace(a.must("submit", "--return", "drawn", script))
	var told history.History
	finishOn := func(p *process) string {
		p.must("resume")
		p.must("job", "wait", job)
		result := p.must("job", "result", job)
		told.Told(job, p.name, result)
		return result
	}

	b.kill()
	first := finishOn(a)
	put("new")
	a.kill()
	b = m.start("b", flags...)
	began := time.Now()
	if _, note, _ := b.run("fs", "cat", "/file"); !strings.Contains(note, "waiting until") || time.Since(began) < 30*time.Second {
		t.Errorf("a node that has started alone reads the tree after %v, and says %q", time.Since(began), note)
	}
	for _, verb := range []string{"cat", "ls"} {
		if _, note, _ := b.run("fs", verb, "/file"); !strings.Contains(note, "the tree may be behind") {
			t.Errorf("after the node's wait, %s says %q", verb, note)
		}
	}
	second := finishOn(b)

	a = m.start("a", flags...)
	m.meets(a, b)
	if out, note, _ := b.run("fs", "cat", "/file"); out != "new" || note != "" {
		t.Errorf("after the meeting, the file has %q, with the note %q", out, note)
	}
	for _, p := range []*process{a, b} {
		eventually(t, "the job has a conflict", func() bool {
			return strings.Contains(p.must("job", "status", job), "different results")
		})
		for _, command := range []string{"wait", "result"} {
			out, message, status := p.run("job", command, job)
			if status != 1 || out != "" || !strings.Contains(message, "job choose") || !strings.Contains(message, "a (") {
				t.Errorf("job %s on %s prints %q and %q, with status %d", command, p.name, out, message, status)
			}
		}
		told.Conflict(job, p.name, []string{p.must("job", "result", job, "--node", "a"), p.must("job", "result", job, "--node", "b")})
	}
	t.Log(a.must("job", "status", job))
	t.Log(a.run("job", "wait", job))

	if _, message, status := a.run("job", "choose", job, "--node", "c"); status != 1 || !strings.Contains(message, " on b (") {
		t.Errorf("the choice of another node prints %q, with status %d", message, status)
	}
	a.must("job", "choose", job, "--node", "b")
	told.Chose(job, second)
	for _, p := range []*process{a, b} {
		dir := t.TempDir()
		told.Told(job, p.name, p.must("job", "result", job, "--files", dir))
		drawn, _ := os.ReadFile(filepath.Join(dir, "drawn"))
		told.Told(job, p.name+"'s file", string(drawn))
	}
	if err := told.Check(); err != nil || first == second {
		t.Errorf("the results were %q and %q: %v", first, second, err)
	}
}
