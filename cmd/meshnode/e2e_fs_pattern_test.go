//go:build e2e

package main_test

import (
	"path/filepath"
	"testing"
)

// TestBracketPatterns checks that brackets alone select files for reading, but never for removal.
func TestBracketPatterns(t *testing.T) {
	m := newMachine(t)
	a := m.start("a")
	for _, name := range []string{"log1", "log2", "log3", "photo 1.jpg", "photo [1].jpg", "d1/x", "d2/x", "e1/x", "e[1]/y", "open["} {
		write(t, filepath.Join(m.dir, "in", filepath.FromSlash(name)), name+";")
	}
	a.must("put", filepath.Join(m.dir, "in")+"/.", "/")
	a.must("mkdir", "/to")
	a.must("cp", "/log[23]", "/to")
	for _, c := range []struct{ command, path, want string }{
		{"ls", "/log[12]", "/log1\n/log2\n"},
		{"ls", "/log[3-9]", "/log3\n"},
		{"ls", "/to", "log2\nlog3\n"},
		{"ls", "/e[1]", "y\n"},
		{"cat", "/log[1-2]", "log1;log2;"},
		{"cat", "/d[12]/*", "d1/x;d2/x;"},
		{"cat", "/photo [1].jpg", "photo [1].jpg;"},
		{"cat", "/open[", "open[;"},
	} {
		if got := a.must("fs", c.command, c.path); got != c.want {
			t.Errorf("fs %s %s printed %q, want %q", c.command, c.path, got, c.want)
		}
	}
	a.refuses("no such file", "fs", "cat", "/log[89]")

	a.must("rm", "/photo [1].jpg")
	before := a.must("fs", "find", "/")
	for _, args := range [][]string{
		{"rm", "/photo [1].jpg"},
		{"rm", "-f", "/photo [1].jpg"},
		{"rm", "-f", "/log3", "/log[12]"},
		{"rm", "-rf", "/d[12]/*"},
		{"mv", "/log[1]", "/to"},
		{"mv", "-f", "/log[12]", "/to"},
	} {
		a.refuses("name the paths instead", args...)
	}
	a.must("rm", "-f", "/log[89]", "/missing[", "/e[1]/x*") // these match nothing
	if after := a.must("fs", "find", "/"); after != before {
		t.Errorf("the tree changed from\n%sto\n%s", before, after)
	}

	a.must("rm", "/l*[12]")
	if got := a.must("fs", "cat", "/log?", "/photo*"); got != "log3;photo 1.jpg;" {
		t.Errorf("the remaining files hold %q", got)
	}
	a.interrupt()
}
