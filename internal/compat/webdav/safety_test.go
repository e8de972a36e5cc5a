package webdav_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
)

// store writes a file directly to the tree, as another node would, and returns its entity tag.
func store(t *testing.T, tree *treefstest.Tree, name, content string) string {
	t.Helper()
	info, err := tree.Write(t.Context(), api.FileInfo{Path: name, Mode: 0o750}, strings.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	return `"` + info.CID.String() + `"`
}

func wantFile(t *testing.T, tree *treefstest.Tree, name, content string, mode uint32) {
	t.Helper()
	info, err := tree.Stat(t.Context(), name)
	if got := tree.Content(name); err != nil || got != content || info.Mode != mode {
		t.Errorf("%s: content %q, mode %o, error %v; want %q, %o", name, got, info.Mode, err, content, mode)
	}
}

func propertyUpdate(props string) string {
	return `<D:propertyupdate xmlns:D="DAV:" xmlns:Z="urn:schemas-microsoft-com:"><D:set><D:prop>` +
		props + `</D:prop></D:set></D:propertyupdate>`
}

func TestProppatchKeepsContentAndMode(t *testing.T) {
	tree := treefstest.New(t)
	at := serve(t, tree, treefs.Options{})
	store(t, tree, "/x", "precious")
	for _, prop := range []string{`<Z:Win32FileAttributes>00000020</Z:Win32FileAttributes>`, `<Z:color>red</Z:color>`} {
		for _, name := range []string{"/x", "/"} {
			if status, _, text := ask(t, "PROPPATCH", at+name, propertyUpdate(prop)); status != 207 {
				t.Errorf("PROPPATCH %s: %d %s", name, status, text)
			}
		}
		wantFile(t, tree, "/x", "precious", 0o750)
	}
}

func TestFailedListingIsUnavailable(t *testing.T) {
	for _, failing := range []string{"list", "stat"} {
		for _, cause := range []error{api.ErrUnreachable, errors.New("connection reset")} {
			tree := treefstest.New(t)
			at := serve(t, tree, treefs.Options{})
			store(t, tree, "/x", "x")
			tree.FailLookups(func(op, _ string) error {
				if op == failing {
					return cause
				}
				return nil
			})
			if status, _, text := ask(t, "PROPFIND", at+"/", "", "Depth", "1"); status != 503 {
				t.Errorf("%s fails with %q: got %d %s, want 503", failing, cause, status, text)
			}
		}
	}
}

func TestConditionalPut(t *testing.T) {
	tree := treefstest.New(t)
	at := serve(t, tree, treefs.Options{})
	stale := store(t, tree, "/x", "first")
	ask(t, "GET", at+"/x", "") // fills the attribute cache
	current := store(t, tree, "/x", "second")
	for _, c := range []struct {
		path, header, value string
		ok                  bool
	}{
		{"/x", "If-Match", stale, false},
		{"/x", "If-Match", "W/" + current, false},
		{"/x", "If-None-Match", "*", false},
		{"/x", "If-None-Match", stale + ", W/" + current, false},
		{"/x", "If-Unmodified-Since", "Sat, 01 Jan 2000 00:00:00 GMT", false},
		{"/new", "If-Match", "*", false},
		{"/new", "If-None-Match", "*", true},
		{"/x", "If-Match", stale + ", " + current, true},
	} {
		before := tree.Content(c.path)
		status, _, _ := ask(t, "PUT", at+c.path, "third", c.header, c.value)
		wantStatus, want := 412, before
		if c.ok {
			wantStatus, want = 201, "third"
		}
		if got := tree.Content(c.path); status != wantStatus || got != want {
			t.Errorf("%+v: status %d, content %q; want %d, %q", c, status, got, wantStatus, want)
		}
	}
}

// racingTree lets another writer win between the evaluation of a precondition and the write.
type racingTree struct{ *treefstest.Tree }

func (r racingTree) Write(ctx context.Context, info api.FileInfo, body io.Reader) (api.FileInfo, error) {
	if _, err := r.Tree.Write(ctx, api.FileInfo{Path: info.Path}, strings.NewReader("winner")); err != nil {
		return info, err
	}
	return r.Tree.Write(ctx, info, body)
}

func TestConditionalPutIsAtomic(t *testing.T) {
	tree := treefstest.New(t)
	at := serve(t, racingTree{tree}, treefs.Options{})
	tag := store(t, tree, "/old", "first")
	for name, header := range map[string][]string{"/old": {"If-Match", tag}, "/new": {"If-None-Match", "*"}} {
		if status, _, _ := ask(t, "PUT", at+name, "loser", header...); status != 412 || tree.Content(name) != "winner" {
			t.Errorf("%v: status %d, content %q", header, status, tree.Content(name))
		}
	}
}

func TestPutKeepsASaveMadeDuringTheUpload(t *testing.T) {
	for _, name := range []string{"/old", "/new"} {
		tree := treefstest.New(t)
		store(t, tree, "/old", "first")
		status, _, _ := ask(t, "PUT", serve(t, racingTree{tree}, treefs.Options{})+name, "upload")
		if kept := tree.Conflicts(); status != 201 || tree.Content(name) != "upload" || len(kept) != 1 || kept[0] != "winner" {
			t.Errorf("%s: status %d, content %q, conflict files %q", name, status, tree.Content(name), kept)
		}
	}
}

// failingTree fails the nth of the operations that a COPY or MOVE consists of.
type failingTree struct {
	*treefstest.Tree
	n atomic.Int32
}

func (f *failingTree) unlessNth(do func() error) error {
	if f.n.Add(-1) == 0 {
		return api.ErrNotFound
	}
	return do()
}

func (f *failingTree) Rename(ctx context.Context, from, to string) error {
	return f.unlessNth(func() error { return f.Tree.Rename(ctx, from, to) })
}

func (f *failingTree) CopyNew(ctx context.Context, from, to string, move bool) error {
	return f.unlessNth(func() error { return f.Tree.CopyNew(ctx, from, to, move) })
}

func (f *failingTree) Read(ctx context.Context, info api.FileInfo, offset, length int64, w io.Writer) error {
	return f.unlessNth(func() error { return f.Tree.Read(ctx, info, offset, length, w) })
}

// TestFailedTransferKeepsTheDestination fails each step of replacing a directory in turn.
func TestFailedTransferKeepsTheDestination(t *testing.T) {
	const steps = 3
	for _, method := range []string{"COPY", "MOVE"} {
		for n := range int32(steps + 1) {
			tree := &failingTree{Tree: treefstest.New(t)}
			at := serve(t, tree, treefs.Options{})
			for _, directory := range []string{"/src", "/dst"} {
				ask(t, "MKCOL", at+directory, "")
				store(t, tree.Tree, directory+"/f", directory)
			}
			tree.n.Store(n + 1)
			wantStatus, want, names := 503, "/dst", 2
			if n == steps {
				wantStatus, want = 204, "/src"
			}
			status, _, text := ask(t, method, at+"/src", "", "Destination", at+"/dst")
			tree.n.Store(0)
			if _, err := tree.Stat(t.Context(), "/src/f"); errors.Is(err, fs.ErrNotExist) && method == "MOVE" && n == steps {
				names = 1
			} else {
				wantFile(t, tree.Tree, "/src/f", "/src", 0o750)
			}
			wantFile(t, tree.Tree, "/dst/f", want, 0o750)
			if root, _ := tree.List(t.Context(), "/"); status != wantStatus || len(root) != names {
				t.Errorf("%s, step %d fails: %d %s, and the root has %v", method, n+1, status, text, root)
			}
		}
	}
}

func TestClientSetsModificationTime(t *testing.T) {
	c := newClient(t)
	want := func(name string, seconds int64) {
		t.Helper()
		if info, err := c.tree.Stat(t.Context(), name); err != nil || info.ModTime.Unix() != seconds {
			t.Errorf("%s has the time %v, %v; want %d", name, info.ModTime, err, seconds)
		}
	}
	c.do(201, "PUT", "/x", "x", "X-OC-Mtime", "1000.5")
	c.do(400, "PUT", "/x", "x", "X-OC-Mtime", "noon")
	want("/x", 1000)
	c.do(201, "COPY", "/x", "", "Destination", c.url+"/y", "X-OC-Mtime", "2000")
	want("/y", 2000)
	c.do(207, "PROPPATCH", "/x", propertyUpdate("<D:lastmodified>3000</D:lastmodified>"))
	want("/x", 3000)
}
