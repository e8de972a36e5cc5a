package testnet_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// paths returns all paths at or below name, separated by spaces.
func paths(t *testing.T, ctx context.Context, tree *node.Tree, name string) string {
	t.Helper()
	var out []string
	if err := tree.Walk(ctx, name, func(i node.FileInfo) error {
		out = append(out, i.Path)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return strings.Join(out, " ")
}

func TestTree(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 5})
	a, b := net.Node(0).Tree(), net.Node(3).Tree()
	write := func(tree *node.Tree, name, content string) error {
		_, err := tree.Write(ctx, node.FileInfo{Path: name, Mode: 0o640}, strings.NewReader(content))
		return err
	}
	read := func(tree *node.Tree, name string) string {
		info, err := tree.Stat(ctx, name)
		if err != nil {
			return err.Error()
		}
		var out bytes.Buffer
		if err := tree.Read(ctx, info, 0, -1, &out); err != nil {
			return err.Error()
		}
		return out.String()
	}
	if err := write(a, "/data/x", "x"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("writing into a missing folder: %v", err)
	}
	if err := a.Mkdir(ctx, "/data/logs", 0o755, false); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("mkdir in a missing folder: %v", err)
	}
	if err := a.Mkdir(ctx, "/data/logs", 0o755, true); err != nil {
		t.Fatal(err)
	}
	if err := b.Mkdir(ctx, "/data", 0o755, false); !errors.Is(err, fs.ErrExist) {
		t.Errorf("mkdir of an existing folder: %v", err)
	}
	for _, name := range []string{"/data/x", "/data/logs/y", "/data/logs/z"} {
		if err := write(a, name, "content of "+name); err != nil {
			t.Fatal(err)
		}
		if got := read(b, name); got != "content of "+name {
			t.Errorf("another node reads %q", got)
		}
	}
	if err := write(b, "/data/logs", "x"); !errors.Is(err, node.ErrIsFolder) {
		t.Errorf("writing over a folder: %v", err)
	}
	if err := write(b, "/data/x", "other"); err != nil || read(a, "/data/x") != "other" {
		t.Errorf("overwriting: %v, %q", err, read(a, "/data/x"))
	}
	if err := b.Symlink(ctx, "../x", "/data/logs/link"); err != nil {
		t.Error(err)
	}
	if got := paths(t, ctx, b, "/"); got != "/ /data /data/logs /data/logs/link /data/logs/y /data/logs/z /data/x" {
		t.Errorf("the tree is %s", got)
	}
	if err := b.Rename(ctx, "/data/logs", "/old"); err != nil {
		t.Fatal(err)
	}
	if err := a.Copy(ctx, "/old", "/data/copy"); err != nil {
		t.Fatal(err)
	}
	if got := paths(t, ctx, a, "/"); got != "/ /data /data/copy /data/copy/link /data/copy/y /data/copy/z /data/x /old /old/link /old/y /old/z" {
		t.Errorf("after a move and a copy: %s", got)
	}
	if got := read(a, "/data/copy/y"); got != "content of /data/logs/y" {
		t.Errorf("the copy reads %q", got)
	}
	if err := a.Copy(ctx, "/data", "/data/copy/in"); !errors.Is(err, node.ErrInput) {
		t.Errorf("copying a folder into itself: %v", err)
	}
	if err := a.Remove(ctx, "/old", false); !errors.Is(err, node.ErrNotEmpty) {
		t.Errorf("removing a non-empty folder: %v", err)
	}
	if err := a.Remove(ctx, "/old", true); err != nil {
		t.Fatal(err)
	}
	if _, err := b.List(ctx, "/old"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("listing a removed folder: %v", err)
	}
	for _, wrong := range []string{
		"", "x", "a/b", "/data/../data", "/..", "/" + strings.Repeat("n", 256), "/a\x00b", "/\xff", "/" + strings.Repeat("n/", 600),
	} {
		if _, err := a.Stat(ctx, wrong); !errors.Is(err, node.ErrInput) {
			t.Errorf("the path %.20q: %v", wrong, err)
		}
	}
}

// TestJobReadsTree uses files, directories and patterns of the shared tree as inputs, and checks that
// an input which selects nothing is rejected.
func TestJobReadsTree(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 4, Funcs: map[string]node.Func{"copy": copyFunc}})
	tree := net.Node(0).Tree()
	if err := tree.Mkdir(ctx, "/logs/old", 0o755, true); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"/logs/a.log", "/logs/b.log", "/logs/c.txt", "/logs/old/d.log"} {
		if _, err := tree.Write(ctx, node.FileInfo{Path: name}, strings.NewReader(name+"\n")); err != nil {
			t.Fatal(err)
		}
	}
	for in, want := range map[string]string{
		"mesh:/logs/*.log":   "/logs/a.log\n/logs/b.log\n",
		"mesh:/logs":         "/logs/a.log\n/logs/b.log\n/logs/c.txt\n/logs/old/d.log\n",
		"mesh:/*/old":        "/logs/old/d.log\n",
		"mesh:/logs/c.txt":   "/logs/c.txt\n",
		"mesh:/logs/[ab].l*": "/logs/a.log\n/logs/b.log\n",
	} {
		job, err := net.Node(3).Submit(ctx, node.JobSpec{Map: function("copy"), Inputs: []string{in}}, nil)
		if err != nil {
			t.Errorf("%s: %v", in, err)
			continue
		}
		if _, err := net.Node(3).Wait(ctx, job, nil); err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		if _, err := net.Node(1).Result(ctx, job, &got); err != nil || got.String() != want {
			t.Errorf("%s gives %q, %v; want %q", in, got.String(), err, want)
		}
	}
	for _, in := range []string{"mesh:/none", "mesh:/logs/*.gz", "mesh:logs", "mesh:/logs/[", "mesh:"} {
		if _, err := net.Node(2).Submit(ctx, node.JobSpec{Map: function("copy"), Inputs: []string{in}}, nil); !errors.Is(err, node.ErrInput) {
			t.Errorf("%s: %v", in, err)
		}
	}
}

// TestTooDeepDirectory checks that putting a directory with overlong paths writes nothing and returns a
// short error.
func TestTooDeepDirectory(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 1})
	dir := t.TempDir()
	if err := os.MkdirAll(dir+strings.Repeat("/d", 600), 0o755); err != nil {
		t.Fatal(err)
	}
	if _, err := net.Node(0).Tree().Put(ctx, dir, "/deep", node.PutOptions{}, nil); !errors.Is(err, node.ErrInput) || len(err.Error()) > 400 {
		t.Errorf("Put returned %v", err)
	}
	if got := paths(t, ctx, net.Node(0).Tree(), "/"); got != "/" {
		t.Errorf("the tree has %s", got)
	}
}
