package node_test

import (
	"context"
	"errors"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// Any node can read the shared tree as an fs.FS.
func ExampleTree_FS() {
	ctx := context.Background()
	net, err := testnet.Start(ctx, testnet.Config{Nodes: 3}) // in place of a real mesh
	if err != nil {
		fmt.Println(err)
		return
	}
	defer net.Close()

	tree := net.Node(0).Tree()
	if err := tree.Mkdir(ctx, "/data/logs", 0o755, true); err != nil {
		fmt.Println(err)
		return
	}
	w, err := tree.Create(ctx, "/data/logs/a.log")
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Fprintln(w, "it began")
	fmt.Println("written:", w.Close())

	fsys := net.Node(2).Tree().FS(ctx)
	logs, err := fs.Glob(fsys, "data/*/*.log")
	fmt.Println(logs, err)
	text, err := fs.ReadFile(fsys, "data/logs/a.log")
	fmt.Printf("%q %v\n", text, err)
	// Output:
	// written: <nil>
	// [data/logs/a.log] <nil>
	// "it began\n" <nil>
}

// mesh starts three nodes in this process.
func mesh(t *testing.T) *testnet.Net {
	t.Helper()
	net, err := testnet.Start(t.Context(), testnet.Config{Nodes: 3})
	must(t, err)
	t.Cleanup(func() { must(t, net.Close()) })
	return net
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func create(ctx context.Context, tree *node.Tree, name, content string) error {
	w, err := tree.Create(ctx, name)
	if err != nil {
		return err
	}
	_, err = io.WriteString(w, content)
	return errors.Join(err, w.Close())
}

func TestTreeFS(t *testing.T) {
	t.Parallel()
	net, ctx := mesh(t), t.Context()
	tree, fsys := net.Node(0).Tree(), net.Node(1).Tree().FS(ctx)
	must(t, fstest.TestFS(fsys)) // it is empty
	files := map[string]string{
		"empty": "", "a/b/c/deep": "deep", "a/é ü*.txt": "e", "a/page.html": "{{.}} is here",
		"large": strings.Repeat("of several blocks ", 1<<17), // of 1 MiB
	}
	must(t, tree.Mkdir(ctx, "/a/b/c", 0o755, true))
	must(t, tree.Symlink(ctx, "b/c", "/a/link"))
	var names []string
	for name, content := range files {
		must(t, create(ctx, tree, "/"+name, content))
		names = append(names, name)
	}
	must(t, fstest.TestFS(fsys, append(names, "a/b/c", "a/link")...))

	info, err := fs.Stat(fsys, "a/link/deep")
	must(t, err)
	if is, ok := info.Sys().(node.FileInfo); !ok || is.Path != "/a/b/c/deep" || !is.CID.Defined() || info.ModTime().IsZero() {
		t.Errorf("the link's target is %+v", info.Sys())
	}
	copied := t.TempDir()
	must(t, os.CopyFS(copied, fsys))
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(copied, name)); err != nil || string(got) != want {
			t.Errorf("the copy of %s has %d bytes, %v", name, len(got), err)
		}
	}
	if target, err := os.Readlink(filepath.Join(copied, "a/link")); err != nil || target != "b/c" {
		t.Errorf("the copy of the link leads to %q, %v", target, err)
	}
	page, err := template.ParseFS(fsys, "a/*.html")
	must(t, err)
	var text strings.Builder
	must(t, page.Execute(&text, "Ada"))
	served := httptest.NewRecorder()
	q := httptest.NewRequestWithContext(ctx, http.MethodGet, "/large", nil)
	q.Header.Set("Range", "bytes=3-9")
	http.FileServer(http.FS(fsys)).ServeHTTP(served, q)
	if text.String() != "Ada is here" || served.Code != http.StatusPartialContent || served.Body.String() != "several" {
		t.Errorf("a template gives %q, a range %d %q", text.String(), served.Code, served.Body)
	}
}

// TestTreeFSErrors checks that errors follow the conventions of io/fs.
func TestTreeFSErrors(t *testing.T) {
	t.Parallel()
	net, ctx := mesh(t), t.Context()
	tree, fsys := net.Node(0).Tree(), net.Node(1).Tree().FS(ctx)
	must(t, tree.Mkdir(ctx, "/a", 0o755, false))
	must(t, create(ctx, tree, "/a/file", "x"))
	must(t, tree.Symlink(ctx, "/etc/passwd", "/out"))
	for _, c := range []struct {
		name string
		want error
	}{
		{"none", fs.ErrNotExist}, {"a/none", fs.ErrNotExist}, {"a/file/below", fs.ErrNotExist}, {"none/x", fs.ErrNotExist}, {"out", node.ErrInput},
		{"/a", fs.ErrInvalid}, {"a/../a", fs.ErrInvalid}, {"", fs.ErrInvalid}, {"a/", fs.ErrInvalid}, {strings.Repeat("n", 300), node.ErrInput},
	} {
		_, opened := fsys.Open(c.name)
		_, stat := fsys.Stat(c.name)
		_, listed := fsys.ReadDir(c.name)
		_, read := fsys.ReadFile(c.name)
		_, link := fsys.ReadLink(c.name)
		for how, err := range map[string]error{"open": opened, "stat": stat, "list": listed, "read": read, "link": link} {
			var at *fs.PathError
			if how == "link" && c.name == "out" { // the link itself is valid
				must(t, err)
			} else if !errors.Is(err, c.want) || !errors.As(err, &at) || at.Path != c.name {
				t.Errorf("%s %q: %v, want %v", how, c.name, err, c.want)
			}
		}
	}
	_, list := fsys.ReadDir("a/file")
	_, read := fsys.ReadFile("a")
	if !errors.Is(list, node.ErrNotFolder) || !errors.Is(read, node.ErrIsFolder) {
		t.Errorf("a file is listed: %v; a folder is read: %v", list, read)
	}
}

// TestCreate checks that a file appears atomically when its writer is closed, and never if the write
// is canceled.
func TestCreate(t *testing.T) {
	t.Parallel()
	net, ctx := mesh(t), t.Context()
	tree, other := net.Node(0).Tree(), net.Node(1).Tree().FS(ctx)
	must(t, create(ctx, tree, "/x", "before"))
	is := func(want string) {
		t.Helper()
		if got, err := other.ReadFile("x"); err != nil || string(got) != want {
			t.Errorf("the file is %.20q, %v; want %.20q", got, err, want)
		}
	}
	within, cancel := context.WithCancel(ctx)
	w, err := tree.Create(within, "/x")
	must(t, err)
	_, err = io.WriteString(w, strings.Repeat("half of it", 1<<18))
	must(t, err)
	is("before")
	cancel()
	if err := w.Close(); !errors.Is(err, context.Canceled) {
		t.Errorf("closed after cancellation: %v", err)
	}
	if _, err := io.WriteString(w, "more"); err == nil {
		t.Error("written after cancellation")
	}
	is("before")

	w, err = tree.Create(ctx, "/x")
	must(t, err)
	_, err = io.WriteString(w, "after")
	must(t, err)
	must(t, w.Close())
	must(t, w.Close())
	is("after")
	if _, err := io.WriteString(w, "more"); err == nil {
		t.Error("written after closing")
	}
	for name, want := range map[string]error{"/none/x": fs.ErrNotExist, "/x/y": node.ErrNotFolder, "/": node.ErrIsFolder, "x": node.ErrInput} {
		if _, err := tree.Create(ctx, name); !errors.Is(err, want) {
			t.Errorf("creating %s: %v, want %v", name, err, want)
		}
	}
}

// TestInvalidCopies checks that every method that takes a number of copies validates it.
func TestInvalidCopies(t *testing.T) {
	t.Parallel()
	net, ctx := mesh(t), t.Context()
	n, tree := net.Node(0), net.Node(0).Tree()
	file := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(file, []byte("x"), 0o600))
	must(t, create(ctx, tree, "/file", "x"))
	for _, copies := range []int{-1, protocol.MaxCopies + 1} {
		info, err := tree.Stat(ctx, "/file")
		must(t, err)
		info.Copies = copies
		_, put := tree.Put(ctx, file, "/put", node.PutOptions{Copies: copies}, nil)
		_, written := tree.Write(ctx, info, strings.NewReader("y"))
		_, here := tree.WriteHere(ctx, info, strings.NewReader("y"))
		_, pinned := n.Pin(ctx, info.CID, copies)
		_, submitted := n.Submit(ctx, node.JobSpec{Map: node.ProgramSpec{Kind: "exec", Command: "cat"}, Inputs: []string{file}, Copies: copies}, nil)
		for what, err := range map[string]error{
			"put": put, "write": written, "write here": here, "link": tree.Link(ctx, info), "pin": pinned, "submit": submitted,
		} {
			if !errors.Is(err, node.ErrInput) {
				t.Errorf("%s with %d copies: %v", what, copies, err)
			}
		}
	}
}
