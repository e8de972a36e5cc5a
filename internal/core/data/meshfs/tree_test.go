package meshfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// model is a snapshot that follows the rules of a local file system. Its methods report success.
type model map[string]string

func (m model) below(name string) (names []string) {
	for other := range m {
		if other == name || strings.HasPrefix(other, name+"/") {
			names = append(names, other)
		}
	}
	return names
}

func (m model) create(name, text string) bool {
	taken := m[name] == dir || m[name] != "" && text == dir
	if taken || m[path.Dir(name)] != dir {
		return false
	}
	m[name] = text
	return true
}

func (m model) remove(name string, all bool) bool {
	names := m.below(name)
	if len(names) == 0 || len(names) > 1 && !all {
		return false
	}
	for _, name := range names {
		delete(m, name)
	}
	return true
}

func (m model) copy(from, to string, move bool) bool {
	names := m.below(from)
	if len(names) == 0 || from == to {
		return len(names) > 0
	}
	if strings.HasPrefix(to, from+"/") || !m.create(to, m[from]) {
		return false
	}
	for _, name := range names {
		m[to+name[len(from):]] = m[name]
	}
	return !move || m.remove(from, true)
}

// TestOperationsFollowAModel also checks that each file has exactly one pin, and nothing else has any.
func TestOperationsFollowAModel(t *testing.T) {
	tree, ctx := newTree(t), t.Context()
	names := rapid.SampledFrom([]string{"/a", "/b", "/a/a", "/a/b", "/b/a", "/a/a/a"})
	rapid.Check(t, func(t *rapid.T) {
		want := model(snapshot(t, tree, "/")) // each case continues the previous one, since a new node is expensive
		for range 3 {
			name, flag := names.Draw(t, "name"), rapid.Bool().Draw(t, "flag")
			var err error
			var allowed bool
			switch rapid.SampledFrom([]string{"mkdir", "copy", "write", "remove"}).Draw(t, "operation") {
			case "mkdir":
				allowed, err = want.create(name, dir), tree.Mkdir(ctx, name, 0o755, false)
			case "write":
				allowed = want.create(name, fmt.Sprint(name, flag))
				_, err = write(tree, name, fmt.Sprint(name, flag), nil)
			case "remove":
				allowed, err = want.remove(name, flag), tree.Remove(ctx, name, flag)
			case "copy":
				to := names.Draw(t, "to")
				allowed, err = want.copy(name, to, flag), tree.Copy(ctx, name, to, CopyOptions{Move: flag})
			}
			if allowed != (err == nil) {
				t.Fatalf("got %v, want success: %v", err, allowed)
			}
		}
		if got := snapshot(t, tree, "/"); !maps.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
		var pinned []string
		for _, pin := range livePins(t, tree) {
			pinned = append(pinned, pin.Path)
		}
		files := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(name string) bool { return want[name] == dir })
		if !slices.Equal(pinned, files) {
			t.Fatalf("the pins are for %q, but the files are %q", pinned, files)
		}
	})
}

func TestRefusedOperations(t *testing.T) {
	tree, ctx := newTree(t), t.Context()
	check(t, tree.Mkdir(ctx, "/d/e", 0o755, true))
	file, err := write(tree, "/file", "old", nil)
	check(t, err)
	_, err = write(tree, "/other", "other", nil)
	check(t, err)
	before := snapshot(t, tree, "/")
	failure := func(_ any, err error) error { return err }
	absent := protocol.NewCID(protocol.CodecRaw, []byte("absent"))
	for name, c := range map[string]struct{ got, want error }{
		"write without a folder": {failure(write(tree, "/none/x", "x", nil)), fs.ErrNotExist},
		"write below a file":     {failure(write(tree, "/file/x", "x", nil)), api.ErrNotFolder},
		"write over a folder":    {failure(write(tree, "/d", "x", nil)), api.ErrIsFolder},
		"strict write":           {failure(write(tree, "/file", "x", &api.Base{CID: absent, Strict: true})), api.ErrChanged},
		"create a folder's name": {failure(tree.CheckCreate(ctx, "/d")), api.ErrIsFolder},
		"list a file":            {failure(tree.List(ctx, "/file")), api.ErrNotFolder},
		"relative path":          {failure(tree.Stat(ctx, "file")), api.ErrInput},
		"link to absent content": {tree.Link(ctx, api.FileInfo{Path: "/x", CID: absent}), api.ErrNotFound},
		"symlink over a file":    {tree.Symlink(ctx, "d", "/file"), fs.ErrExist},
		"copy without replacing": {tree.Copy(ctx, "/file", "/other", CopyOptions{Move: true, NoReplace: true}), fs.ErrExist},
		"remove a full folder":   {tree.Remove(ctx, "/d", false), api.ErrNotEmpty},
		"remove the root":        {tree.Remove(ctx, "/", true), api.ErrInput},
		"change a missing file":  {tree.SetAttributes(ctx, "/none", new(fs.FileMode(0)), nil), fs.ErrNotExist},
		"negative offset":        {tree.Read(ctx, file, -1, 1, nil), api.ErrInput},
	} {
		if !errors.Is(c.got, c.want) {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
	if after := snapshot(t, tree, "/"); !maps.Equal(after, before) || len(livePins(t, tree)) != 2 {
		t.Errorf("the tree became %q, with the pins %v", after, livePins(t, tree))
	}
}

// TestConcurrentEditsAreKept saves more edits of one version than the state of a path holds.
func TestConcurrentEditsAreKept(t *testing.T) {
	tree := newTree(t)
	base, err := write(tree, "/file", "base", nil)
	check(t, err)
	var edits []string
	for i := range maxConflicts + 3 {
		edits = append(edits, fmt.Sprintf("edit%02d", i))
		_, err := write(tree, "/file", edits[i], &api.Base{CID: base.CID})
		check(t, err)
	}
	if got := contents(t, tree); got != strings.Join(edits, " ") {
		t.Errorf("the tree holds %s", got)
	}
	check(t, tree.Remove(t.Context(), "/file", false))
	if got := contents(t, tree); got != strings.Join(edits[:len(edits)-1], " ") {
		t.Errorf("without the last edit, the tree holds %s", got)
	}
}

func TestEditRestoresItsDirectory(t *testing.T) {
	tree := newTree(t)
	check(t, tree.Mkdir(t.Context(), "/a/b", 0o755, true))
	base, err := write(tree, "/a/b/file", "base", nil)
	check(t, errors.Join(err, tree.Remove(t.Context(), "/a", true)))
	base.Base = &api.Base{CID: base.CID}
	_, err = tree.Write(t.Context(), base, strings.NewReader("edit"), false)
	if got := snapshot(t, tree, "/"); got["/a/b/file"] != "edit" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestPutLeavesOutCredentials(t *testing.T) {
	tree, ctx, from := newTree(t), t.Context(), t.TempDir()
	for _, name := range []string{"rows.csv", ".env"} {
		check(t, os.WriteFile(filepath.Join(from, name), []byte("1"), 0o644))
	}
	done, err := tree.Put(ctx, from, "/in", api.PutOptions{}, nil)
	if !errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), ".env may hold credentials") || done.Files != 1 {
		t.Errorf("a directory: got %+v, %v", done, err)
	}
	_, err = tree.Put(ctx, filepath.Join(from, ".env"), "/in/.env", api.PutOptions{}, nil) // it would fail if that existed
	check(t, err)
	if done, err := tree.Put(ctx, from, "/all", api.PutOptions{WithCredentials: true}, nil); err != nil || done.Files != 2 {
		t.Errorf("with credentials: got %+v, %v", done, err)
	}
}

func TestPutAndGet(t *testing.T) {
	tree, ctx, from, to := newTree(t), t.Context(), t.TempDir(), filepath.Join(t.TempDir(), "copy")
	modified := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	files := map[string]string{"empty": "", "sub/small": "small", "sub/large": strings.Repeat("0123456789", 110_000)}
	check(t, os.Mkdir(filepath.Join(from, "sub"), 0o755))
	check(t, os.Symlink("sub/small", filepath.Join(from, "link")))
	for name, text := range files {
		check(t, os.WriteFile(filepath.Join(from, name), []byte(text), 0o700))
		check(t, os.Chtimes(filepath.Join(from, name), modified, modified))
	}
	if done, err := tree.Put(ctx, from, "/in", api.PutOptions{}, nil); err != nil || done.Files != 3 || done.Folders != 2 || done.Links != 1 {
		t.Fatalf("put: got %+v, %v", done, err)
	}
	_, err := tree.Get(ctx, "/in", to, false, nil)
	check(t, err)
	files["link"] = files["sub/small"]
	for name, want := range files {
		got, err := os.ReadFile(filepath.Join(to, name))
		check(t, err)
		info, err := os.Stat(filepath.Join(to, name))
		check(t, err)
		if string(got) != want || info.Mode() != 0o700 || !info.ModTime().Equal(modified) {
			t.Errorf("%s has %d bytes, the mode %v and the time %v", name, len(got), info.Mode(), info.ModTime())
		}
	}

	// A second transfer needs force, and then skips what has not changed.
	check(t, os.WriteFile(filepath.Join(from, "empty"), []byte("filled"), 0o700))
	_, putErr := tree.Put(ctx, from, "/in", api.PutOptions{}, nil)
	_, getErr := tree.Get(ctx, "/in", to, false, nil)
	if !errors.Is(putErr, fs.ErrExist) || !errors.Is(getErr, fs.ErrExist) {
		t.Errorf("without force: got %v and %v", putErr, getErr)
	}
	if done, err := tree.Put(ctx, from, "/in", api.PutOptions{Force: true}, nil); err != nil || done.Files != 1 || done.Skipped != 2 {
		t.Errorf("forced put: got %+v, %v", done, err)
	}
	if done, err := tree.Get(ctx, "/in", to, true, nil); err != nil || done.Bytes != int64(len("filled")) || done.Skipped != 2 {
		t.Errorf("forced get: got %+v, %v", done, err)
	}
}

// damage leaves the tree as crashes and merges can: /a/orphan has no directory, /unpinned has no pin, and
// a pin for /unnamed has no name.
func damage(t *testing.T, tree *Tree) {
	ctx := t.Context()
	check(t, tree.Mkdir(ctx, "/a", 0o755, false))
	_, err := write(tree, "/a/orphan", "orphan", nil)
	check(t, err)
	file, err := write(tree, "/unpinned", "unpinned", nil)
	check(t, err)
	parent, err := tree.lookup(ctx, "/a")
	check(t, err)
	check(t, tree.forget(ctx, parent, false))
	check(t, tree.cfg.Content.UnpinFile(ctx, livePins(t, tree)[1]))
	check(t, tree.cfg.Content.PinFile(ctx, pins.Pin{CID: file.CID, Path: "/unnamed", ID: 1, Copies: 1}))
	if kept, err := tree.Retained(ctx); !slices.Equal(kept, []protocol.CID{file.CID}) {
		t.Errorf("retained %v, %v; want the content without a pin", kept, err)
	}
}

func TestCheckRepairs(t *testing.T) {
	tree := newTree(t)
	damage(t, tree)
	lost := newSave(api.FileInfo{Path: "/lost", Kind: api.KindFile, CID: protocol.NewCID(protocol.CodecRaw, []byte("lost")), Size: 4, Copies: 1})
	check(t, tree.saveAll(t.Context(), []*save{lost}, nil))
	for _, want := range []string{"[/a] [/unpinned]", "[] []"} {
		report, err := tree.Check(t.Context())
		if got := fmt.Sprint(report.Folders, report.Repinned); got != want || len(report.Missing) != 1 || report.Missing[0].Path != "/lost" {
			t.Errorf("got %+v, %v; want the repairs %s, and /lost missing", report, err, want)
		}
	}
	to := filepath.Join(t.TempDir(), "copy")
	if done, err := tree.Get(t.Context(), "/", to, false, nil); !errors.Is(err, api.ErrNotFound) || done.Files != 2 {
		t.Errorf("a get must copy the other files, and fail: got %+v, %v", done, err)
	}
}

func TestRunRepairs(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		tree := newTree(t)
		damage(t, tree)
		runFor := func(d time.Duration) (pinned string) {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			tree.Run(ctx)
			for _, pin := range livePins(t, tree) {
				pinned += pin.Path + " "
			}
			return pinned
		}
		if got := runFor(2 * repinFirst); got != "/a/orphan /unnamed /unpinned " || contents(t, tree) != "orphan unpinned" {
			t.Errorf("the tree holds %q, with pins for %s", contents(t, tree), got)
		}
		time.Sleep(pinGrace) // in virtual time
		if got := runFor(2 * repinFirst); got != "/a/orphan /unpinned " {
			t.Errorf("after the grace period, there are pins for %s", got)
		}
	})
}
