//go:build e2e

package main_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// offers returns the slots, labels and program kinds that the node announces.
func (p *process) offers() (slots int, labels []string, kinds []string) {
	p.t.Helper()
	var peers []struct {
		Slots  int      `json:"slots"`
		Labels []string `json:"labels"`
		Kinds  []string `json:"kinds"`
	}
	p.json(&peers, "peer", "ls")
	return peers[0].Slots, peers[0].Labels, peers[0].Kinds
}

func (p *process) settings() string {
	p.t.Helper()
	text, err := os.ReadFile(filepath.Join(p.home, "config.yaml"))
	if err != nil {
		p.t.Fatal(err)
	}
	return string(text)
}

// TestFlagsAreSaved checks that flags are saved until they are given again, except those that
// grant access, and that the user's own edits are kept and applied.
func TestFlagsAreSaved(t *testing.T) {
	m := newMachine(t)
	other := m.start("other")
	p := m.start("n", "--label", "gpu", "--label", "zone=attic", "--task-memory", "3GiB", "--announce", "127.0.0.1:1",
		"--allow-exec", "--gateway", "127.0.0.1:0", "--mdns", "--join", other.invite())
	p.interrupt()
	text := p.settings()
	mentions(t, text, "name: n\n", "slots: 2\n", "label: [gpu, zone=attic]\n",
		"task-memory: 3GiB\n", "announce: ['127.0.0.1:1']\n", "listen: [/ip4/127.0.0.1/tcp/0]\n")
	for _, right := range []string{"allow-exec", "gateway", "join", "mdns"} {
		if strings.Contains(text, right+":") {
			t.Errorf("%s is remembered in:\n%s", right, text)
		}
	}
	text = strings.Replace(text, "label:", "# the big one\nlabel:", 1) + "allow-exec: true # my own mesh\n"
	if err := os.WriteFile(filepath.Join(p.home, "config.yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p = m.launch("", "n", "--slots", "3").answers() // overrides the default --slots 2 of the tests
	slots, labels, kinds := p.offers()
	if slots != 3 || len(labels) != 2 || !strings.Contains(strings.Join(kinds, " "), "exec") {
		t.Errorf("it offers %d slots, %v, %v", slots, labels, kinds)
	}
	if got, want := p.settings(), strings.Replace(text, "slots: 2", "slots: 3", 1); got != want {
		t.Errorf("it holds\n%s\nnot\n%s", got, want)
	}
}

// TestInvalidSettings checks that start reports an invalid setting with its position, and that
// other commands ignore the file.
func TestInvalidSettings(t *testing.T) {
	m := newMachine(t)
	path := filepath.Join(m.dir, "config.yaml")
	for text, want := range map[string]string{
		"slots: 2\nlables: gpu\n":          path + `:2:1: unknown setting "lables"; did you mean label?`,
		"name: a\nslots: many\n":           path + ":2:8: ",
		"name: a\nslots: 0\n":              path + ":2:8: --slots must be positive",
		"listen: 127.0.0.1:4001\n":         path + ":1:9: --listen: ",
		"name: " + strings.Repeat("a", 65): path + ":1:7: --name must have at most 64 bytes",
		"slots: [1, 2]\n":                  path + ":1:8: slots takes one value",
		"allow-exec: perhaps\nslots: 1\n":  path + ":1:13: ",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		start := exec.Command(m.bin, "--dir", m.dir, "start")
		out, err := start.CombinedOutput()
		if mentions(t, string(out), want, "hint: fix that line"); start.ProcessState.ExitCode() != 2 {
			t.Errorf("got %v for:\n%s", err, text)
		}
		out, _ = exec.Command(m.bin, "--dir", m.dir, "status").CombinedOutput()
		mentions(t, string(out), "no node is running")
	}
}

// TestDirectoryIsDocumented checks that the reference lists every entry of a node's directory.
func TestDirectoryIsDocumented(t *testing.T) {
	m := newMachine(t)
	p := m.start("n", "--allow-exec")
	input := filepath.Join(m.dir, "input")
	write(t, input, "line\n")
	p.must("run", "--map", "exec:cat", "--in", input)
	page := docPages(t, "reference")["docs/reference/configuration.md"]
	entries, err := os.ReadDir(p.home)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		name := e.Name()
		if e.IsDir() {
			name += "/"
		}
		if !strings.Contains(page, "`"+name+"`") {
			t.Errorf("docs/reference/configuration.md does not list %s", name)
		}
	}
}
