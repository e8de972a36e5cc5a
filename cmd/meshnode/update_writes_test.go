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
// each step. Old and new nodes may form one mesh or two halves, and a new node may refuse writes
// while others are old. In the end, every node must have every acknowledged write.
func updateDuringWrites(t *testing.T, from string) {
	m := newMachine(t)
	current := m.bin
	m.bin = earlierBinary(t, from)
	nodes := []*process{m.start("a")}
	for _, name := range []string{"b", "c", "d"} {
		nodes = append(nodes, m.start(name, "--join", nodes[0].invite()))
	}
	m.meets(nodes...)

	w := &ledger{t: t, files: map[string]*outcome{}, keys: map[string]*outcome{}}
	seed := writer{w, nodes[0], false}
	for step := 1; step <= len(nodes); step++ {
		seed.seed(fmt.Sprintf("/%d/old", step))
		seed.seed(fmt.Sprintf("/%d/new", step))
		seed.put(fmt.Sprintf("/%d/both-edit.txt", step), "original")
	}

	m.bin = current
	for i := range nodes {
		nodes[i] = m.update(nodes[i])
		updated, old := nodes[:i+1], nodes[i+1:]
		mixed := awaitMembership(t, updated, old)
		step := fmt.Sprintf("/%d", i+1)
		t.Logf("%d of %d nodes updated; they see the old nodes as alive: %t", len(updated), len(nodes), mixed)

		onNew := writer{w, nodes[i], len(old) > 0}
		onNew.change(step + "/new")
		if len(old) == 0 {
			break
		}
		onOld := writer{w, old[len(old)-1], false}
		onOld.change(step + "/old")
		onOld.race(onNew, step+"/both-edit.txt")
		onOld.race(onNew, step+"/both-create.txt")
	}

	m.meets(nodes...)
	for _, p := range nodes {
		writer{w, p, false}.put("/final-"+p.name+".txt", "written after the update")
	}
	w.await(nodes)
	for _, p := range nodes {
		p.must("gc", "--all")
	}
	w.await(nodes)
}

// awaitMembership waits until each node sees the nodes of its own version as alive. It reports
// whether the updated nodes see the old ones as alive too.
func awaitMembership(t *testing.T, updated, old []*process) (mixed bool) {
	t.Helper()
	states := func(p *process) map[string]string {
		var peers []struct{ ID, State string }
		p.json(&peers, "peer", "ls")
		byID := map[string]string{}
		for _, peer := range peers {
			byID[peer.ID] = peer.State
		}
		return byID
	}
	awaitStates := func(observers, observed []*process, allowed ...string) {
		for _, p := range observers {
			eventually(t, fmt.Sprintf("node %s sees %d nodes as one of %q", p.name, len(observed), allowed), func() bool {
				seen := states(p)
				return !slices.ContainsFunc(observed, func(q *process) bool { return !slices.Contains(allowed, seen[q.id()]) })
			})
		}
	}
	awaitStates(old, old, "alive")
	awaitStates(updated, updated, "alive")
	awaitStates(updated, old, "alive", "older")
	if mixed = len(old) > 0 && states(updated[0])[old[0].id()] == "alive"; mixed {
		awaitStates(old, updated, "alive")
	}
	return mixed
}

// absent stands for the content of a file or key that does not exist.
const absent = "(absent)"

// outcome is what a file or key may hold in the end.
type outcome struct {
	allowed []string // the last acknowledged content, and that of later writes that failed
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
	node      *process
	mayRefuse bool
}

var unavailable = regexp.MustCompile(`(?i)unavailable`)

// write runs a command that gives name the content, and reports whether it was acknowledged.
func (w writer) write(outcomes map[string]*outcome, name, content string, args ...string) bool {
	w.t.Helper()
	if outcomes[name] == nil {
		outcomes[name] = &outcome{allowed: []string{absent}}
	}
	o := outcomes[name]
	_, stderr, status := w.node.run(args...)
	switch {
	case status == 0:
		o.allowed = []string{content}
	case w.mayRefuse && unavailable.MatchString(stderr):
		w.t.Logf("node %s refused %q: %s", w.node.name, args, stderr)
		o.allowed = append(o.allowed, content)
	default:
		w.t.Fatalf("node %s: %q exited with status %d:\n%s", w.node.name, args, status, stderr)
	}
	return status == 0
}

func (w writer) put(name, content string) bool {
	w.t.Helper()
	local := filepath.Join(w.t.TempDir(), "content")
	if err := os.WriteFile(local, []byte(content), 0o600); err != nil {
		w.t.Fatal(err)
	}
	return w.write(w.files, name, content, "put", "--force", local, name)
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
	acknowledged := other.put(name, second)
	if seen == first {
		return
	}
	o := w.files[name]
	o.allowed, o.kept = []string{first, second}, []string{first}
	if acknowledged {
		o.kept = append(o.kept, second)
	}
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
