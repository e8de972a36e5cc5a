//go:build e2e

package main_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// updateDuringWrites updates four nodes one at a time, and writes on an old and a new node after
// each step. In the end, every node must have every write.
func updateDuringWrites(t *testing.T) {
	m := newMachine(t)
	current := m.bin
	m.bin = earlierBinary(t, latest)
	nodes := []*process{m.start("a")}
	for _, name := range []string{"b", "c", "d"} {
		nodes = append(nodes, m.start(name, "--join", nodes[0].invite()))
	}
	m.meets(nodes...)

	w := &ledger{t: t, files: map[string]*outcome{}, keys: map[string]*outcome{}}
	seed := writer{w, nodes[0]}
	for step := 1; step <= len(nodes); step++ {
		seed.seed(fmt.Sprintf("/%d/old", step))
		seed.seed(fmt.Sprintf("/%d/new", step))
		seed.put(fmt.Sprintf("/%d/both-edit.txt", step), "original")
	}

	m.bin = current
	for i := range nodes {
		nodes[i] = m.update(nodes[i])
		m.meets(nodes...)
		old := nodes[i+1:]
		step := fmt.Sprintf("/%d", i+1)

		onNew := writer{w, nodes[i]}
		onNew.change(step + "/new")
		if len(old) == 0 {
			break
		}
		onOld := writer{w, old[len(old)-1]}
		onOld.change(step + "/old")
		onOld.race(onNew, step+"/both-edit.txt")
		onOld.race(onNew, step+"/both-create.txt")
	}

	for _, p := range nodes {
		writer{w, p}.put("/final-"+p.name+".txt", "written after the update")
	}
	w.await(nodes)
	for _, p := range nodes {
		p.must("gc", "--all")
	}
	w.await(nodes)
}

// absent stands for the content of a file or key that does not exist.
const absent = "(absent)"

// outcome is what a file or key may hold in the end.
type outcome struct {
	allowed []string // the last content, or those of concurrent writes
	kept    []string // concurrent versions, each of which must be the file or a conflict file
}

// ledger records the writes to a mesh.
type ledger struct {
	t           *testing.T
	files, keys map[string]*outcome
}

// writer writes through one node and records the results in a ledger.
type writer struct {
	*ledger
	node *process
}

// write runs a command that gives name the content.
func (w writer) write(outcomes map[string]*outcome, name, content string, args ...string) {
	w.t.Helper()
	w.node.must(args...)
	outcomes[name] = &outcome{allowed: []string{content}}
}

func (w writer) put(name, content string) {
	w.t.Helper()
	local := filepath.Join(w.t.TempDir(), "content")
	if err := os.WriteFile(local, []byte(content), 0o600); err != nil {
		w.t.Fatal(err)
	}
	w.write(w.files, name, content, "put", "--force", local, name)
}

// seed creates the files and keys that change expects under dir.
func (w writer) seed(dir string) {
	w.node.must("mkdir", "-p", dir)
	for _, name := range []string{dir + "/untouched", dir + "/overwritten", dir + "/removed"} {
		w.put(name, "original "+name)
		w.write(w.keys, name, "original", "kv", "put", name, "original")
	}
}

// change creates, overwrites and removes one file and one key each under dir.
func (w writer) change(dir string) {
	for _, name := range []string{dir + "/created", dir + "/overwritten"} {
		content := name + " from " + w.node.name
		w.put(name, content)
		w.write(w.keys, name, content, "kv", "put", name, content)
	}
	name := dir + "/removed"
	w.write(w.files, name, absent, "rm", name)
	w.write(w.keys, name, absent, "kv", "delete", name)
}

// race writes one file through w and then through other. Unless other could read the first version,
// the writes are concurrent and both versions must survive.
func (w writer) race(other writer, name string) {
	first, second := name+" from "+w.node.name, name+" from "+other.node.name
	w.put(name, first)
	seen, _, _ := other.node.run("cat", name)
	other.put(name, second)
	if seen == first {
		return
	}
	o := w.files[name]
	o.allowed = []string{first, second}
	o.kept = o.allowed
}

// await waits until every node has every acknowledged write.
func (l *ledger) await(nodes []*process) {
	l.t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for _, p := range nodes {
		for ticks := time.Tick(time.Second); ; <-ticks {
			problems := append(l.checkFiles(p), l.checkKeys(p)...)
			if len(problems) == 0 {
				break
			}
			if time.Now().After(deadline) {
				slices.Sort(problems)
				l.t.Fatalf("node %s lacks acknowledged writes:\n%s", p.name, strings.Join(problems, "\n"))
			}
		}
	}
}

var conflictMark = regexp.MustCompile(`\.conflict-[^./]*`)

// checkFiles downloads the whole tree from p, so a file counts only if a listing reaches it.
func (l *ledger) checkFiles(p *process) (problems []string) {
	dir := filepath.Join(l.t.TempDir(), "tree")
	if _, stderr, status := p.run("get", "/", dir); status != 0 {
		return []string{"downloading the tree: " + stderr}
	}
	files, versions := map[string]string{}, map[string][]string{}
	err := filepath.WalkDir(dir, func(local string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(local)
		name := strings.TrimPrefix(local, dir)
		original := conflictMark.ReplaceAllString(name, "")
		files[name], versions[original] = string(content), append(versions[original], string(content))
		return err
	})
	if err != nil {
		l.t.Fatal(err)
	}
	for name, o := range l.files {
		for _, content := range o.kept {
			if !slices.Contains(versions[name], content) {
				problems = append(problems, fmt.Sprintf("file %s and its conflict files hold %q, but not %q", name, versions[name], content))
			}
		}
	}
	return append(problems, mismatches("file", files, l.files)...)
}

func (l *ledger) checkKeys(p *process) []string {
	stdout, stderr, status := p.run("kv", "ls", "--json")
	if status != 0 {
		return []string{"listing the keys: " + stderr}
	}
	var values []struct {
		Key   string
		Value []byte
	}
	if err := json.Unmarshal([]byte(stdout), &values); err != nil {
		l.t.Fatal(err)
	}
	keys := map[string]string{}
	for _, v := range values {
		keys[v.Key] = string(v.Value)
	}
	return mismatches("key", keys, l.keys)
}

func mismatches(kind string, got map[string]string, want map[string]*outcome) (problems []string) {
	for name, o := range want {
		content, ok := got[name]
		if !ok {
			content = absent
		}
		if !slices.Contains(o.allowed, content) {
			problems = append(problems, fmt.Sprintf("%s %s holds %q, want one of %q", kind, name, content, o.allowed))
		}
	}
	return problems
}
