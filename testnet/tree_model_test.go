//go:build e2e

package testnet_test

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

var treeSeeds = flag.Int("tree-seeds", 2, "seeds that TestTreeModel runs")

// treeModelSizes is the number of sizes of mesh that the seeds take in turn.
const treeModelSizes = 5

// TestTreeModel runs random file operations on whole nodes in virtual time, between partitions,
// crashes, restores from backup, replaced disks and long absences. It checks that:
//
//   - every acknowledged version stays reachable from the root, with its content, until an operation
//     that saw it replaces it;
//   - a version can be read on the node that has just written or moved it;
//   - a replaced or deleted version never reappears;
//   - a listing never omits a version that its node had synchronized, and a synchronized node can
//     list the tree even when it is alone.
//
// The seed fixes the faults and the choices; the nodes' identities and goroutines still vary.
func TestTreeModel(t *testing.T) {
	t.Parallel()
	runTreeModel(t, 0, uint64(*treeSeeds))
}

// runTreeModel runs the seeds from first up to end.
func runTreeModel(t *testing.T, first, end uint64) {
	for seed := first; seed < end; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cfg := testnet.Config{Nodes: 2 + int(seed%treeModelSizes), Seed: seed, Dir: t.TempDir()}
			simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
				m := &treeModel{
					t: t, net: net, dir: cfg.Dir, rnd: rand.New(rand.NewPCG(seed, 1)),
					live: versions{}, ever: versions{}, text: map[protocol.CID]string{}, nodes: make([]modelNode, cfg.Nodes),
				}
				m.run()
			})
		})
	}
}

// version is some content under a name. A conflict file counts as a version of its original. The
// model never writes the same version twice.
type version struct {
	path string
	cid  protocol.CID
}

type versions map[version]bool

func versionOf(info node.FileInfo) version {
	if original, ok := node.ConflictOf(info.Path); ok {
		return versionOf(node.FileInfo{Path: original, CID: info.CID})
	}
	return version{info.Path, info.CID}
}

type treeModel struct {
	t   *testing.T
	net *testnet.Net
	dir string
	rnd *rand.Rand

	live, ever versions
	text       map[protocol.CID]string
	nodes      []modelNode
	serial     int
	skew       time.Duration
	history    []string
}

type modelNode struct {
	known    versions        // versions that the node has synchronized or written
	unsynced bool            // the node has joined, but may not have received the tree
	editing  []node.FileInfo // versions that it read earlier, and may save edits of
}

func (m *treeModel) logf(format string, args ...any) {
	m.history = append(m.history, fmt.Sprintf(format, args...))
}

func (m *treeModel) failf(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("%s\nhistory:\n  %s", fmt.Sprintf(format, args...), strings.Join(m.history, "\n  "))
}

func (m *treeModel) must(err error) {
	m.t.Helper()
	if err != nil {
		m.failf("%v", err)
	}
}

func (m *treeModel) all() []int {
	all := make([]int, len(m.nodes))
	for i := range all {
		all[i] = i
	}
	return all
}

func (m *treeModel) others(i int) []int { return slices.Delete(m.all(), i, i+1) }

func pick[T any](rnd *rand.Rand, from []T) T { return from[rnd.IntN(len(from))] }

func (m *treeModel) run() {
	m.reunite()
	m.work(m.all(), 20)
	m.reunite()
	faults := []func(){m.partition, m.partition, m.takeTurns, m.restore, m.replaceDisk, m.longAbsence, m.wrongClock}
	m.rnd.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	for _, fault := range faults[:4] {
		fault()
		m.reunite()
		m.work(m.all(), 6)
		m.reunite()
	}
	for _, i := range m.all() {
		m.collect(i)
	}
	m.verify(m.all())
}

// partition lets two groups work without each other. A node may crash just as they meet again.
func (m *treeModel) partition() {
	order := m.rnd.Perm(len(m.nodes))
	cut := 1 + m.rnd.IntN(len(order)-1)
	m.split(order[:cut], order[cut:])
	for range 2 {
		m.work(order[:cut], 6)
		m.work(order[cut:], 6)
	}
	m.net.Heal()
	if m.rnd.IntN(2) == 0 {
		time.Sleep(time.Duration(m.rnd.IntN(8000)) * time.Millisecond)
		m.logf("node %d crashes", order[0])
		m.net.Kill(order[0])
	}
}

// takeTurns runs one node alone, and then the others without it.
func (m *treeModel) takeTurns() {
	one := m.rnd.IntN(len(m.nodes))
	for _, running := range [][]int{{one}, m.others(one)} {
		m.runOnly(running)
		m.work(running, 10)
	}
}

// restore puts a node back to an earlier state, and lets it work alone before it rejoins.
func (m *treeModel) restore() {
	i := m.rnd.IntN(len(m.nodes))
	home, backup, known := filepath.Join(m.dir, fmt.Sprintf("node-%02d", i)), m.t.TempDir(), maps.Clone(m.nodes[i].known)
	m.logf("node %d is backed up", i)
	m.net.Kill(i)
	m.must(os.CopyFS(backup, os.DirFS(home)))
	m.reunite()
	m.work([]int{i}, 12)
	m.reunite()

	m.logf("node %d is restored", i)
	m.net.Kill(i)
	m.must(errors.Join(os.RemoveAll(home), os.CopyFS(home, os.DirFS(backup))))
	m.nodes[i].known = known
	m.net.Partition([]int{i}, m.others(i))
	m.must(m.net.Restart(m.t.Context(), i, testnet.KeepDisk))
	m.split([]int{i}, m.others(i))
	m.work([]int{i}, 12)
}

// replaceDisk makes a node join as a new member, and cuts it off before it has received the tree.
func (m *treeModel) replaceDisk() {
	if m.skew > 0 { // invitations are dated by the real clock
		m.partition()
		return
	}
	i := m.rnd.IntN(len(m.nodes))
	m.logf("node %d joins with a new disk", i)
	m.must(m.net.Restart(m.t.Context(), i, testnet.LoseDisk))
	m.nodes[i].unsynced, m.nodes[i].editing = true, nil
	m.split([]int{i}, m.others(i))
	m.work([]int{i}, 2)
	m.work(m.others(i), 4)
}

// longAbsence keeps a node off for 60 days, during which the others work and expire old entries.
func (m *treeModel) longAbsence() {
	rest := m.others(m.rnd.IntN(len(m.nodes)))
	m.runOnly(rest)
	m.work(rest, 12)
	m.logf("60 days pass")
	m.runOnly(nil)
	m.skew += 60 * 24 * time.Hour
	for _, i := range m.all() {
		m.net.ClockSkew(i, m.skew)
	}
	m.runOnly(rest)
}

// wrongClock lets a node work with a clock that is hours off, first alone and then perhaps with the
// others, and corrects the clock.
func (m *treeModel) wrongClock() {
	i, off := m.rnd.IntN(len(m.nodes)), pick(m.rnd, []time.Duration{2 * time.Hour, -2 * time.Hour})
	m.logf("the clock of node %d is off by %s", i, off)
	m.net.ClockSkew(i, m.skew+off)
	m.split([]int{i}, m.others(i))
	m.work([]int{i}, 8)
	m.work(m.others(i), 4)
	if m.rnd.IntN(2) == 0 {
		m.reunite()
		m.work(m.all(), 8)
	}
	m.logf("the clock of node %d is corrected", i)
	m.net.ClockSkew(i, m.skew)
}

func (m *treeModel) split(groups ...[]int) {
	m.logf("partition %v", groups)
	m.net.Partition(groups...)
	m.settle(groups...)
}

func (m *treeModel) runOnly(running []int) {
	m.logf("running: %v", running)
	for _, i := range m.net.Alive() {
		if !slices.Contains(running, i) {
			m.net.Kill(i)
		}
	}
	for _, i := range running {
		if !slices.Contains(m.net.Alive(), i) {
			m.must(m.net.Restart(m.t.Context(), i, testnet.KeepDisk))
		}
	}
	m.settle(running)
}

// settle waits until each node sees exactly its group, and then for anti-entropy and repairs.
func (m *treeModel) settle(groups ...[]int) {
	deadline := time.Now().Add(10 * time.Minute)
	for _, group := range groups {
		for _, i := range group {
			for len(slices.DeleteFunc(m.net.Node(i).Peers(), func(p node.Peer) bool { return !p.Live() })) != len(group) {
				if time.Now().After(deadline) {
					m.failf("node %d does not see exactly the nodes %v", i, group)
				}
				time.Sleep(500 * time.Millisecond)
			}
		}
	}
	time.Sleep(20 * time.Second)
}

// reunite brings all nodes together, and verifies the tree on one of them.
func (m *treeModel) reunite() {
	m.net.Heal()
	m.runOnly(m.all())
	for i := range m.nodes {
		m.nodes[i].known, m.nodes[i].unsynced = maps.Clone(m.live), false
	}
	m.verify([]int{m.rnd.IntN(len(m.nodes))})
}

// verify checks that nodes show exactly the live versions, and can read them.
func (m *treeModel) verify(nodes []int) {
	for _, i := range nodes {
		view, _ := m.list(i)
		for _, info := range view.files {
			if !m.live[versionOf(info)] {
				m.failf("node %d shows %s with %q, which was replaced or deleted", i, info.Path, m.text[info.CID])
			}
			m.read(i, info)
		}
	}
}

// read checks the content of a file on a node.
func (m *treeModel) read(i int, info node.FileInfo) {
	var got strings.Builder
	want := m.text[info.CID]
	if info.Size > mib {
		want += padding(want, 0) + padding(want, 1)
	}
	if err := m.net.Node(i).Tree().Read(m.t.Context(), info, 0, -1, &got); err != nil || got.String() != want {
		m.failf("node %d reads %s as %.100q, %v; want %q", i, info.Path, got.String(), err, m.text[info.CID])
	}
}

// treeView is what a node shows.
type treeView struct {
	files       []node.FileInfo
	directories []string
	versions    versions
}

// list walks the tree on a node. Ok is false if a node that may lack the tree refuses.
func (m *treeModel) list(i int) (view treeView, ok bool) {
	view.versions = versions{}
	err := m.net.Node(i).Tree().Walk(m.t.Context(), "/", func(info node.FileInfo) error {
		if info.Kind == node.KindFolder {
			view.directories = append(view.directories, info.Path)
		} else {
			view.files, view.versions[versionOf(info)] = append(view.files, info), true
		}
		return nil
	})
	if m.nodes[i].unsynced && errors.Is(err, node.ErrUnreachable) {
		return view, false
	}
	if err != nil {
		m.failf("node %d cannot list the tree: %v", i, err)
	}
	for v := range m.nodes[i].known {
		if m.live[v] && !view.versions[v] {
			m.failf("node %d does not show %s with %q", i, v.path, m.text[v.cid])
		}
	}
	return view, true
}

func (m *treeModel) collect(i int) {
	m.logf("node %d: gc", i)
	//lint:ignore SA1019 leases must expire before collection can free blocks
	m.net.Node(i).EndLeases()
	_, err := m.net.Node(i).Collect(m.t.Context(), node.CollectOptions{All: true})
	m.must(err)
}

// effect is what an operation may do to the versions that its node shows.
type effect struct {
	what     string
	err      error
	adds     []version
	removes  []version // must be gone if it succeeds
	replaces []version // may be gone
}

// work runs random operations on the nodes of one group.
func (m *treeModel) work(group []int, operations int) {
	for range operations {
		i := pick(m.rnd, group)
		before, ok := m.list(i)
		if !ok {
			m.logf("node %d: the tree is unavailable", i)
			continue
		}
		if m.rnd.IntN(10) == 0 {
			for _, i := range group {
				m.collect(i)
			}
		}
		e := m.operate(i, before)
		m.logf("node %d: %s: %v", i, e.what, e.err)
		m.apply(i, before, e)
	}
}

// apply checks the effect of an operation on its node, and records it.
func (m *treeModel) apply(i int, before treeView, e effect) {
	if e.err != nil && !slices.ContainsFunc([]error{node.ErrNotFound, node.ErrIsFolder, node.ErrNotFolder, node.ErrChanged, fs.ErrExist, fs.ErrNotExist},
		func(expected error) bool { return errors.Is(e.err, expected) }) {
		m.failf("unexpected error: %v", e.err)
	}
	known := m.nodes[i].known
	m.nodes[i].known = nil
	after, _ := m.list(i)
	m.nodes[i].known = known
	for v := range before.versions {
		if after.versions[v] {
			continue
		}
		if e.err != nil || !slices.Contains(e.removes, v) && !slices.Contains(e.replaces, v) {
			m.failf("the operation lost %s with %q", v.path, m.text[v.cid])
		}
		delete(m.live, v)
	}
	if e.err != nil {
		return
	}
	for _, v := range e.removes {
		if after.versions[v] {
			m.failf("the operation left %s with %q", v.path, m.text[v.cid])
		}
	}
	for _, v := range e.adds {
		m.live[v], m.ever[v], known[v] = true, true, true
	}
	for _, info := range after.files {
		if slices.Contains(e.adds, versionOf(info)) {
			m.read(i, info)
		}
	}
	m.list(i)
}

// operate runs one random operation. Names come from a small set, so that the sides of a partition
// collide: on files, on directories, and with a file against a directory.
func (m *treeModel) operate(i int, view treeView) effect {
	ctx, tree := m.t.Context(), m.net.Node(i).Tree()
	m.serial++
	name := path.Join(pick(m.rnd, view.directories), pick(m.rnd, []string{"a", "b", "c"}))
	choice := m.rnd.IntN(20)
	switch {
	case choice < 2 && strings.Count(name, "/") < 3:
		return effect{what: "mkdir " + name, err: tree.Mkdir(ctx, name, 0o755, false)}
	case choice < 6 || len(view.files) == 0:
		return m.write(i, "put", node.FileInfo{Path: name, New: true}, "")
	}
	file := pick(m.rnd, view.files)
	old := versionOf(file)
	switch editing := &m.nodes[i].editing; {
	case choice < 9:
		*editing = append(*editing, file)
		e := m.write(i, "overwrite", node.FileInfo{Path: file.Path}, "")
		e.removes = []version{old}
		return e
	case choice < 12:
		if len(*editing) > 0 && choice > 9 { // the edit began before other writes
			file, *editing = (*editing)[0], (*editing)[1:]
		}
		e := m.write(i, "append to", node.FileInfo{Path: file.Path, Base: &node.Base{CID: file.CID, Strict: choice == 11 && m.serial%2 == 0}}, m.text[file.CID])
		e.replaces = []version{versionOf(file)}
		return e
	case choice < 14:
		mode := fs.FileMode(0o600 + m.rnd.IntN(8))
		return effect{what: "chmod " + file.Path, err: tree.SetAttributes(ctx, file.Path, &mode, nil)}
	case choice < 16:
		return effect{what: "rm " + file.Path, err: tree.Remove(ctx, file.Path, false), removes: []version{old}}
	case choice < 18 || len(view.directories) == 1:
		if m.ever[version{name, file.CID}] {
			name = fmt.Sprintf("%s%d", name, m.serial)
		}
		e := effect{what: "mv " + file.Path + " " + name, err: tree.Rename(ctx, file.Path, name), adds: []version{{name, file.CID}}, removes: []version{old}}
		if at := slices.IndexFunc(view.files, func(f node.FileInfo) bool { return f.Path == name }); at >= 0 {
			e.removes = append(e.removes, versionOf(view.files[at]))
		}
		return e
	}
	return m.operateOnDir(i, view, choice == 18)
}

func (m *treeModel) operateOnDir(i int, view treeView, remove bool) (e effect) {
	ctx, tree := m.t.Context(), m.net.Node(i).Tree()
	directory, to := pick(m.rnd, view.directories[1:]), fmt.Sprint("/moved", m.serial)
	for _, f := range view.files {
		if below, inside := strings.CutPrefix(f.Path, directory+"/"); inside {
			e.removes = append(e.removes, versionOf(f))
			e.adds = append(e.adds, versionOf(node.FileInfo{Path: to + "/" + below, CID: f.CID}))
		}
	}
	if remove {
		return effect{what: "rm -r " + directory, err: tree.Remove(ctx, directory, true), removes: e.removes}
	}
	e.what, e.err = "mv "+directory+" "+to, tree.Rename(ctx, directory, to)
	return e
}

// write stores prefix and a unique suffix.
func (m *treeModel) write(i int, verb string, info node.FileInfo, prefix string) effect {
	text := fmt.Sprintf("%s<%d>", prefix, m.serial)
	write := m.net.Node(i).Tree().Write
	info.Spread = m.serial%8 == 1
	if m.serial%3 == 0 {
		write = m.net.Node(i).Tree().WriteHere
	}
	body := io.Reader(strings.NewReader(text))
	if info.Spread {
		body = io.MultiReader(body, strings.NewReader(padding(text, 0)), readHook(func() { m.collectDuringWrite(i) }), strings.NewReader(padding(text, 1)))
	}
	written, err := write(m.t.Context(), info, body)
	m.text[written.CID] = text
	return effect{what: fmt.Sprintf("%s %s %q", verb, info.Path, text), err: err, adds: []version{versionOf(written)}}
}

// padding returns one of the two parts that follow the text of a file of several segments.
func padding(text string, part int) string {
	unit := fmt.Sprint(text, part)
	return strings.Repeat(unit, (mib+mib/8)/len(unit))
}

// collectDuringWrite collects on a writer and the nodes that it can reach. The writer's leases go on.
func (m *treeModel) collectDuringWrite(writer int) {
	for _, p := range m.net.Node(writer).Peers() {
		if i := m.net.Index(p.ID); p.Live() {
			_, err := m.net.Node(i).Collect(m.t.Context(), node.CollectOptions{All: true})
			m.must(err)
		}
	}
}
