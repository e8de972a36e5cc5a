//go:build e2e

package main_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCheck damages a running node's store and deletes a stopped node's blocks. Another node
// repairs both. Content that no other node has is reported.
func TestCheck(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	b := m.start("b", "--join", a.invite())
	m.meets(a, b)
	file := filepath.Join(m.dir, "file")
	content := bytes.Repeat([]byte("kept by two\n"), 300_000)
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	cid := strings.TrimSpace(a.must("add", file))
	if out := b.must("check"); !strings.Contains(out, "none damaged") || !strings.Contains(out, "all content on this node is complete") {
		t.Errorf("check of a healthy store printed %s", out)
	}

	blocks := b.blocks()
	if err := os.WriteFile(blocks[0], bytes.Repeat([]byte("x"), 1000), 0o600); err != nil {
		t.Fatal(err)
	}
	if out := b.must("check"); !strings.Contains(out, "1 damaged, 1 repaired") {
		t.Errorf("a check of a damaged store says %s", out)
	}

	b.interrupt()
	for _, name := range b.blocks() {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	out, errout, status := b.run("check")
	if status != 1 || !strings.Contains(out, "incomplete: "+cid+" (pinned)") || !strings.Contains(errout, "start the node") {
		t.Errorf("a check of a stopped node's store exited with %d: %s%s", status, out, errout)
	}
	b = m.start("b")
	m.meets(a, b)
	if out := b.must("check"); !strings.Contains(out, "all content on this node is complete") &&
		!strings.Contains(out, "fetched missing blocks from other nodes: "+cid+" (pinned)") {
		t.Errorf("after rejoining, check printed %s", out)
	}

	a.interrupt()
	if got := b.must("cat", cid); got != string(content) {
		t.Errorf("the repaired node has %d bytes of the file", len(got))
	}
	if err := os.Remove(b.blocks()[0]); err != nil {
		t.Fatal(err)
	}
	out, errout, status = b.run("check")
	if status != 1 || !strings.Contains(out, "incomplete: "+cid+" (pinned), missing 1 block") ||
		!strings.Contains(errout, "no live node has the missing blocks") {
		t.Errorf("without another node a check exited with %d: %s%s", status, out, errout)
	}
}

// blocks returns the paths of the node's block files.
func (p *process) blocks() []string {
	p.t.Helper()
	names, err := filepath.Glob(filepath.Join(p.home, "store", "blocks", "*", "*.data"))
	if err != nil || len(names) == 0 {
		p.t.Fatalf("node %s has no block files: %v", p.name, err)
	}
	return names
}
