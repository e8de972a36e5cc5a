package meshfs

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/trash"
)

// loss is a file or directory that has left a path of the model.
type loss struct {
	name, text string
	step       int            // all losses of a recursive removal have the same
	dirs       map[string]int // the identities of the directories at that time
	ofSave     bool           // it was overwritten, or is an editor's backup
}

// undoModel is a file system that remembers its losses. Unlike the trash, it knows the identity of each directory.
type undoModel struct {
	files  model
	dirs   map[string]int
	losses []*loss // the latest first
	step   int
}

func (m *undoModel) lose(name string, ofSave bool) {
	m.losses = slices.Insert(m.losses, 0, &loss{name, m.files[name], m.step, maps.Clone(m.dirs), ofSave})
}

func (m *undoModel) put(name, text string) {
	if old := m.files[name]; old != "" && old != text {
		m.lose(name, true)
	}
	m.files[name] = text
	if text == dir {
		m.dirs[name] = m.step
	}
}

func (m *undoModel) latest(match func(*loss) bool) *loss {
	if i := slices.IndexFunc(m.losses, match); i >= 0 {
		return m.losses[i]
	}
	return nil
}

// whole returns a loss, and what went with it.
func (m *undoModel) whole(top *loss) (all []*loss) {
	for _, l := range m.losses {
		if l == top || top.text == dir && l.step == top.step && trash.IsWithin(l.name, top.name) {
			all = append(all, l)
		}
	}
	return all
}

// missing returns what was removed from the directories at and below a path, given their identities.
func (m *undoModel) missing(top string, dirs map[string]int) (all []*loss) {
	seen := map[string]bool{}
	for _, l := range m.losses {
		parent := path.Dir(l.name)
		id, exists := dirs[parent]
		if !exists || id != l.dirs[parent] || !trash.IsWithin(parent, top) || seen[l.name] {
			continue
		}
		seen[l.name] = true
		if isEarlierDir := l.text == dir && m.files[l.name] == dir; !l.ofSave && !isEarlierDir {
			all = append(all, m.whole(l)...)
		}
	}
	return all
}

// restore undoes the latest loss at a path, and returns the paths that it has changed and those that it has refused.
func (m *undoModel) restore(name string, force bool) (changed, refused []string, found bool) {
	var chosen []*loss
	if m.files[name] == dir {
		chosen = m.missing(name, m.dirs)
	} else if own := m.latest(func(l *loss) bool { return l.name == name }); own != nil {
		chosen = m.whole(own)
	}

	wanted := map[string]*loss{}
	for _, l := range chosen {
		wanted[l.name] = l
	}
	for _, l := range chosen {
		for at := path.Dir(l.name); at != "/" && wanted[at] == nil; at = path.Dir(at) {
			wanted[at] = &loss{name: at, text: dir, dirs: l.dirs}
		}
	}
	for _, at := range slices.Sorted(maps.Keys(wanted)) {
		switch l, now := wanted[at], m.files[at]; {
		case now == l.text || m.files[path.Dir(at)] != dir:
		case now == dir || now != "" && !force:
			refused = append(refused, at)
		default:
			m.put(at, l.text)
			if l.text == dir {
				m.dirs[at] = l.dirs[at]
			}
			changed = append(changed, at)
		}
	}
	if len(refused) == 0 {
		m.losses = slices.DeleteFunc(m.losses, func(l *loss) bool { return slices.Contains(chosen, l) })
	}
	return changed, refused, len(chosen) > 0
}

// skew is how far a fast clock is ahead. Nodes do not correct that.
const skew = 50 * time.Second

// skewedTrees returns the trees of nodes whose clocks are ahead by some amounts, and a function that lets time pass.
func skewedTrees(t *testing.T, skews ...time.Duration) (trees []*Tree, wait func(time.Duration)) {
	var passed atomic.Int64
	var clocks []func() time.Time
	for _, ahead := range skews {
		clocks = append(clocks, func() time.Time { return time.Now().Add(ahead + time.Duration(passed.Load())) })
	}
	return newTrees(t, clocks...), func(d time.Duration) { passed.Add(int64(d)) }
}

func mustWrite(t rapid.TB, tree *Tree, name, text string) {
	t.Helper()
	_, err := write(tree, name, text, nil)
	check(t, err)
}

func TestRestoreFollowsAModel(t *testing.T) {
	followUndoModel(t, func() (anyone func(*rapid.T) *Tree) {
		trees, wait := skewedTrees(t, 0)
		people := []*Tree{trees[0], New(trees[0].cfg)}
		return func(t *rapid.T) *Tree {
			wait(2 * time.Minute)
			return people[rapid.IntRange(0, 1).Draw(t, "person")]
		}
	})
}

// followUndoModel compares random operations with an undoModel. Start starts a mesh, and returns the function that
// chooses the tree for each step.
func followUndoModel(t *testing.T, start func() (anyone func(*rapid.T) *Tree)) {
	var anyone func(*rapid.T) *Tree
	ctx, cases := t.Context(), 0
	rapid.Check(t, func(t *rapid.T) {
		if cases%10 == 0 { // a new node is expensive, but so is each listing of a large trash
			anyone = start()
		}
		cases++
		root := fmt.Sprint("/", cases)
		m := &undoModel{files: model{"/": dir}, dirs: map[string]int{}}
		for _, name := range []string{root, root + "/d", root + "/d/e"} {
			m.put(name, dir)
			check(t, anyone(t).Mkdir(ctx, name, 0o755, false))
		}
		files := rapid.SampledFrom([]string{root + "/d/a", root + "/d/b", root + "/d/e/a", root + "/d/e"})
		dirs := rapid.SampledFrom([]string{root + "/d", root + "/d/e"})
		isFile := func(name string) bool { return m.files[name] != "" && m.files[name] != dir }
		mayWrite := func(name string) bool { return m.files[name] != dir && m.files[path.Dir(name)] == dir }
		move := CopyOptions{Move: true}
		operations := strings.Fields("save save save vim sed rename mkdir mkdir archive remove remove remove restore restore restore")

		for m.step = 1; m.step <= 20; m.step++ {
			tree := anyone(t)
			name, text := files.Draw(t, "file"), fmt.Sprint("text ", m.step)
			switch op := rapid.SampledFrom(operations).Draw(t, "operation"); {
			case op == "save" && mayWrite(name):
				m.put(name, text)
				mustWrite(t, tree, name, text)
			case op == "vim" && isFile(name):
				m.put(name, text)
				check(t, tree.Copy(ctx, name, name+"~", move))
				mustWrite(t, tree, name, text)
				check(t, tree.Remove(ctx, name+"~", false))
			case op == "sed" && isFile(name):
				m.put(name, text)
				mustWrite(t, tree, name+".tmp", text)
				check(t, tree.Copy(ctx, name+".tmp", name, move))
			case op == "rename" && isFile(name):
				if to := files.Draw(t, "to"); to != name && mayWrite(to) {
					m.put(to, m.files[name])
					delete(m.files, name)
					check(t, tree.Copy(ctx, name, to, move))
				}
			case op == "mkdir":
				if name = dirs.Draw(t, "dir"); m.files[name] == "" && mayWrite(name) {
					m.put(name, dir)
					check(t, tree.Mkdir(ctx, name, 0o755, false))
				}
			case op == "archive": // a new directory takes the place of the old one
				if name = dirs.Draw(t, "dir"); m.files[name] == dir {
					m.files.remove(name, true)
					m.put(name, dir)
					check(t, tree.Copy(ctx, name, fmt.Sprint(root, "-", m.step), move))
					check(t, tree.Mkdir(ctx, name, 0o755, false))
				}
			case op == "remove":
				if name = rapid.OneOf(files, dirs).Draw(t, "path"); m.files[name] != "" {
					for _, below := range m.files.below(name) {
						m.lose(below, false)
					}
					m.files.remove(name, true)
					check(t, tree.Remove(ctx, name, true))
				}
			case op == "restore":
				name = rapid.OneOf(files, dirs).Draw(t, "path")
				if m.files[name] != dir && m.lostOnlyBelow(name) {
					continue
				}
				checkRestore(t, tree, m, root, name, api.RestoreOptions{Force: rapid.Bool().Draw(t, "force")})
			}
			maps.DeleteFunc(m.dirs, func(name string, _ int) bool { return m.files[name] != dir })
		}
	})
}

// lostOnlyBelow reports whether the latest loss at or below a path has spared the path itself.
func (m *undoModel) lostOnlyBelow(name string) bool {
	last := m.latest(func(l *loss) bool { return trash.IsWithin(l.name, name) })
	return last != nil && m.latest(func(l *loss) bool { return l.name == name && l.step == last.step }) == nil
}

// checkRestore compares a dry run and a restore with those of the model.
func checkRestore(t *rapid.T, tree *Tree, m *undoModel, root, name string, o api.RestoreOptions) {
	ctx := t.Context()
	plans := map[bool][]api.RestoreStep{}
	for _, force := range []bool{false, true} {
		steps, err := tree.PlanRestore(ctx, name, api.RestoreOptions{Force: force})
		check(t, ignore(err, fs.ErrNotExist))
		plans[force] = steps
	}
	plan := func(force bool, actions ...api.RestoreAction) (names []string) {
		for _, s := range plans[force] {
			if slices.Contains(actions, s.Action) {
				names = append(names, s.Path)
			}
		}
		return names
	}
	named := plan(o.Force, api.RestoreCreate, api.RestoreReplace)
	taken := plan(false, api.RestoreTaken)
	if replaced := plan(true, api.RestoreReplace); !slices.Equal(replaced, taken) {
		t.Fatalf("Force would replace %q, but the refusal lists %q", replaced, taken)
	}

	changed, refused, found := m.restore(name, o.Force)
	_, err := tree.Restore(ctx, name, o, nil)
	if errors.Is(err, fs.ErrNotExist) == found || found && (err != nil) != (len(refused) > 0) {
		t.Fatalf("Restore returned %v; the model has found something: %v, and refuses %q", err, found, refused)
	}
	for _, name := range refused {
		if !strings.Contains(err.Error(), name) {
			t.Fatalf("%q does not name %s", err, name)
		}
	}
	if !slices.Equal(named, changed) {
		t.Fatalf("the dry run named %q, want %q", named, changed)
	}
	got := snapshot(t, tree, root)
	got["/"] = dir
	if !maps.Equal(got, m.files) {
		t.Fatalf("the tree has %v, want %v", got, m.files)
	}
}

// trashOf describes the entries of the trash, the latest first.
func trashOf(t *testing.T, tree *Tree) (all []string) {
	t.Helper()
	entries, err := tree.Trash(t.Context(), "/")
	check(t, err)
	for _, e := range entries {
		all = append(all, fmt.Sprint(e.Path, " ", e.Bytes))
	}
	return all
}

func TestBurstKeepsTheVersionBeforeIt(t *testing.T) {
	people, wait := skewedTrees(t, 0)
	for _, text := range []string{"draft", "precious"} {
		mustWrite(t, people[0], "/f", text)
		wait(time.Hour)
	}
	for i := range 30 {
		mustWrite(t, people[0], "/f", fmt.Sprint(i%10))
	}
	if got := trashOf(t, New(people[0].cfg)); !slices.Contains(got, "/f 8") || len(got) > 12 {
		t.Errorf("the trash has %q, want the version of 8 bytes and few others", got)
	}
}

func TestRestoreOfRenamedFiles(t *testing.T) {
	tree, ctx, move := newTree(t), t.Context(), CopyOptions{Move: true}
	restore := func(name, want string) {
		t.Helper()
		_, err := tree.Restore(ctx, name, api.RestoreOptions{}, nil)
		check(t, err)
		if got := contents(t, tree); got != want {
			t.Errorf("after a restore of %s, the files hold %q, want %q", name, got, want)
		}
	}

	// A temporary name that is used again makes no backups of the finished files.
	check(t, tree.Mkdir(ctx, "/d", 0o755, false))
	for _, name := range []string{"a", "b"} {
		mustWrite(t, tree, "/d/tmp", name)
		check(t, tree.Copy(ctx, "/d/tmp", "/d/"+name, move))
	}
	check(t, tree.Remove(ctx, "/d/a", false))
	restore("/d", "a b")

	// A backup comes back by its own name.
	check(t, tree.Copy(ctx, "/d/a", "/d/a~", move))
	mustWrite(t, tree, "/d/a", "c")
	check(t, tree.Remove(ctx, "/d/a~", false))
	restore("/d/a~", "a b c")

	// A directory that was moved away gives back what it had lost.
	check(t, tree.Remove(ctx, "/d/b", false))
	check(t, tree.Copy(ctx, "/d", "/e", move))
	restore("/d", "a b c")
}

func TestRestoreWhereAFileAndAFolderHaveHadOnePath(t *testing.T) {
	for _, comeback := range []string{"mkdir", "restore"} {
		t.Run(comeback, func(t *testing.T) {
			people, wait := skewedTrees(t, 0)
			tree, ctx := people[0], t.Context()
			remove := func(name string) {
				wait(time.Hour)
				check(t, tree.Remove(ctx, name, true))
				wait(time.Hour)
			}
			check(t, tree.Mkdir(ctx, "/d/e", 0o755, true))
			mustWrite(t, tree, "/d/e/a", "a")
			remove("/d/e")
			mustWrite(t, tree, "/d/e", "file")
			remove("/d/e")
			if comeback == "mkdir" {
				check(t, tree.Mkdir(ctx, "/d/e", 0o755, false))
				mustWrite(t, tree, "/d/e/a", "a")
			} else {
				_, err := tree.Restore(ctx, "/d/e/a", api.RestoreOptions{}, nil)
				check(t, err)
			}
			remove("/d/e/a")

			_, err := tree.Restore(ctx, "/d", api.RestoreOptions{}, nil)
			if err == nil || !strings.HasSuffix(err.Error(), "must be moved away first: /d/e") {
				t.Errorf("Restore returned %v, want a refusal of the file /d/e", err)
			}
			if got := contents(t, tree); got != "a" {
				t.Errorf("the files hold %q, want that of /d/e/a", got)
			}
		})
	}
}

func TestEarlierFolderNeedsItsID(t *testing.T) {
	tree, ctx := newTree(t), t.Context()
	check(t, tree.Mkdir(ctx, "/d", 0o755, false))
	mustWrite(t, tree, "/d/a", "old")
	check(t, tree.Remove(ctx, "/d", true))
	check(t, tree.Mkdir(ctx, "/d", 0o755, false))
	entries, err := tree.Trash(ctx, "/d")
	check(t, err)

	_, err = tree.Restore(ctx, "/d", api.RestoreOptions{Force: true}, nil)
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), entries[0].ID) {
		t.Errorf("without an ID: %v, want an error with the ID %s", err, entries[0].ID)
	}
	_, err = tree.Restore(ctx, "/d", api.RestoreOptions{ID: entries[0].ID}, nil)
	if got := contents(t, tree); err != nil || got != "old" {
		t.Errorf("with the ID: %v, and the files hold %q", err, got)
	}
}
