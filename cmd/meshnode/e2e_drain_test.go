//go:build e2e

package main_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// drainStatus is the output of drain --json.
type drainStatus struct {
	Phase string `json:"phase"`
	Roots int    `json:"roots"`
	Held  int    `json:"held"`
	Short int    `json:"short"`
	Why   string `json:"why"`
	Left  bool   `json:"left"`
}

// TestDrain drains a node during a job while it holds the only copy of a file, and then stops the
// others with Ctrl-C.
func TestDrain(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	file := filepath.Join(m.dir, "file")
	content := bytes.Repeat([]byte("only here\n"), 100_000)
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	cid := strings.TrimSpace(a.must("add", file)) // a is still alone
	b := m.start("b", "--join", a.invite())
	c := m.start("c", "--join", a.invite())
	d := m.start("d", "--join", a.invite())
	m.meets(a, b, c, d)

	drainInJob(t, m, a, b)
	a.leaves(b, c, d)
	if got := d.must("cat", cid); got != string(content) {
		t.Errorf("after its only holder was drained the file has %d bytes, want %d", len(got), len(content))
	}
	if out, errout, status := b.run("drain", "--stay"); status != 0 || !strings.Contains(out, "stays in the mesh") {
		t.Errorf("drain --stay exited with %d: %s%s", status, out, errout)
	}
	eventually(t, "the others see that it is drained", func() bool { return strings.Contains(d.must("peer", "ls"), "alive (drained)") })
	if out := b.must("status"); !strings.Contains(out, "drained") {
		t.Errorf("the status of a drained node is\n%s", out)
	}
	b.must("drain", "--cancel")
	eventually(t, "the others see that it is back", func() bool { return !strings.Contains(d.must("peer", "ls"), "drained") })

	c.interrupt() // the two remaining nodes have all the data
	b.interrupt()
	if got := d.must("cat", cid); got != string(content) {
		t.Errorf("the last node has %d bytes of the file", len(got))
	}
	if out, errout, status := d.run("drain"); status != 1 || !strings.Contains(errout, "nowhere to move") || !strings.Contains(errout, "drain --force") {
		t.Errorf("the last node drains with %d: %s%s", status, out, errout)
	}
	began := time.Now()
	d.interrupt()
	t.Logf("the last node ended %v after Ctrl-C", time.Since(began))
	if log, err := os.ReadFile(d.log); err != nil || strings.Contains(string(log), "left behind") ||
		strings.Count(string(log), "no other node in region default is online to take over ") != 1 {
		t.Errorf("the last node did not warn that its data becomes unavailable: %v\n%s", err, log)
	}
}

// drainInJob drains the submitter of a running job. The submitter holds the only copy of a file.
func drainInJob(t *testing.T, m *machine, a, reader *process) {
	corpus := filepath.Join(m.dir, "corpus")
	files := writeCorpus(t, corpus, corpusSeed, corpusBytes)
	want := countNatively(t, files)
	job := strings.TrimSpace(a.must("run", "--map", mapModule, "--reduce", reduceModule, "--combine", reduceModule,
		"--split", strconv.Itoa(64<<10), "--in", corpus, "--name", "words", "--detach"))
	var s jobStatus
	eventually(t, "the job has made progress", func() bool {
		reader.json(&s, "job", "status", job)
		return s.Done >= 20
	})
	if s.Done == s.Total {
		t.Fatalf("all %d tasks were done before the node was drained: the test needs a larger input", s.Total)
	}
	var end drainStatus
	a.json(&end, "drain")
	if end.Phase != "done" || !end.Left || end.Short > 0 || end.Held != end.Roots || end.Held == 0 {
		t.Errorf("the drain ended %+v", end)
	}
	t.Logf("drained with %d of %d tasks done: %d files and results moved or found", s.Done, s.Total, end.Held)
	reader.must("job", "wait", job)
	reader.json(&s, "job", "status", job)
	// On a busy machine, slow tasks get a backup run. Allow that for 5% of the tasks and for the
	// last few.
	if s.State != "final" || s.Done != s.Total || s.Executions > s.Total+s.Total/20+10 {
		t.Errorf("after the drain the job is %+v", s)
	}
	if got := reader.must("job", "result", job); got != want {
		t.Errorf("the result differs from a sequential count: %s", firstDifference(got, want))
	}
}

// leaves waits until the node exits with status 0 and the others see it as left rather than dead.
func (p *process) leaves(others ...*process) {
	p.t.Helper()
	select {
	case <-p.exited:
	case <-time.After(waitTimeout):
		p.t.Fatalf("node %s did not exit after the drain", p.name)
	}
	if code := p.cmd.ProcessState.ExitCode(); code != 0 {
		p.t.Errorf("node %s exited with %s", p.name, p.cmd.ProcessState)
	}
	for _, other := range others {
		eventually(p.t, "node "+other.name+" knows that "+p.name+" left", func() bool {
			var peers []struct {
				ID    string `json:"id"`
				State string `json:"state"`
			}
			other.json(&peers, "peer", "ls")
			for _, x := range peers {
				if x.ID == p.peer && x.State == "dead" {
					p.t.Errorf("node %s considers %s dead", other.name, p.name)
				}
				if x.ID == p.peer && x.State == "left" {
					return true
				}
			}
			return false
		})
	}
}
