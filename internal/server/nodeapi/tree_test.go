package nodeapi

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

// runNode runs a real single-node mesh until the test ends.
func runNode(t *testing.T) *node.Node {
	t.Helper()
	n, err := node.New(node.Config{Dir: t.TempDir(), Name: "n", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Slots: 1, Testing: true})
	if err != nil {
		t.Fatal(err)
	}
	ran := make(chan error, 1)
	go func() { ran <- n.Run(context.Background()) }()
	t.Cleanup(func() {
		if err := errors.Join(n.Close(), <-ran); err != nil {
			t.Error(err)
		}
	})
	<-n.Ready()
	return n
}

// startNode starts a real single-node mesh and returns a client for it.
func startNode(t *testing.T) (*localapi.Client, context.Context) {
	t.Helper()
	n, dir := runNode(t), t.TempDir()
	s, err := Listen(n, filepath.Join(dir, "s"), nil)
	if err != nil {
		t.Fatal(err)
	}
	serving := make(chan error, 1)
	go func() { serving <- s.Run(context.Background()) }()
	c, err := localapi.Dial(filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Close()
		if err := errors.Join(s.Close(), <-serving); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return c, ctx
}

// TestValuesOverTheSocket checks that binary keys and values, the current value after a failed
// swap, and sentinel errors all cross the socket.
func TestValuesOverTheSocket(t *testing.T) {
	c, ctx := startNode(t)
	odd := "/%2f ?&=#\"ä\n\x00"
	value := []byte{0, 0xff, '\n', 'x'}
	for _, key := range []string{odd, "plain"} {
		if _, err := c.KV().Put(ctx, key, value); err != nil {
			t.Fatal(err)
		}
		if v, err := c.KV().Get(ctx, key); err != nil || v.Key != key || !bytes.Equal(v.Value, value) || v.At.IsZero() || v.By == "" {
			t.Errorf("%q is %+v, %v", key, v, err)
		}
	}
	if _, err := c.KV().Get(ctx, "none"); !errors.Is(err, node.ErrNoKey) {
		t.Errorf("missing key: %v", err)
	}
	if v, err := c.KV().CompareAndSwap(ctx, odd, []byte("other"), nil); !errors.Is(err, node.ErrChanged) || !bytes.Equal(v.Value, value) {
		t.Errorf("a swap of another value: %+v, %v", v, err)
	}
	if v, err := c.KV().CompareAndSwap(ctx, "none", []byte{}, nil); !errors.Is(err, node.ErrChanged) || !v.Deleted {
		t.Errorf("swap that expects the empty value of a missing key: %+v, %v", v, err)
	}
	if _, err := c.KV().CompareAndSwap(ctx, "none", nil, []byte{}); err != nil {
		t.Errorf("swapping a missing value for the empty one: %v", err)
	}
	if v, err := c.KV().CompareAndSwap(ctx, "none", []byte{}, nil); err != nil || !v.Deleted {
		t.Errorf("swapping back: %+v, %v", v, err)
	}
	if all, err := c.KV().List(ctx, "p"); err != nil || len(all) != 1 || all[0].Key != "plain" {
		t.Errorf("listed %+v, %v", all, err)
	}
	enough := errors.New("enough")
	var seen []string
	err := c.KV().Watch(ctx, "", func(v node.Value) error {
		if seen = append(seen, v.Key); len(seen) == 2 {
			return enough
		}
		return nil
	})
	if !errors.Is(err, enough) || len(seen) != 2 {
		t.Errorf("a watch saw %q and ended with %v", seen, err)
	}
	if err := c.KV().Delete(ctx, odd); err != nil {
		t.Error(err)
	}
}

func TestTreeOverTheSocket(t *testing.T) {
	c, ctx := startNode(t)
	tree := c.Tree()
	odd := "/a %2f?&=#\"ä"
	if err := tree.Mkdir(ctx, odd+"/b", 0o700, true); err != nil {
		t.Fatal(err)
	}
	content := strings.Repeat("some content\n", 100_000)
	at := time.Date(2026, 1, 2, 3, 4, 5, 678, time.UTC)
	info, err := tree.Write(ctx, node.FileInfo{Path: odd + "/f", Mode: 0o640, ModTime: at}, strings.NewReader(content))
	if err != nil || info.Size != int64(len(content)) || info.Mode != 0o640 {
		t.Fatalf("written: %+v, %v", info, err)
	}
	var got bytes.Buffer
	if err := tree.Read(ctx, info, 13, 12, &got); err != nil || got.String() != "some content" {
		t.Errorf("a range is %q, %v", got.String(), err)
	}
	if err := tree.Symlink(ctx, "../x", odd+"/l"); err != nil {
		t.Error(err)
	}
	mode := fs.FileMode(0o600)
	if err := tree.SetAttributes(ctx, odd+"/f", &mode, nil); err != nil {
		t.Error(err)
	}
	if err := errors.Join(tree.Copy(ctx, odd, "/c"), tree.Rename(ctx, "/c/f", "/g")); err != nil {
		t.Error(err)
	}
	var paths []string
	if err := node.WalkTree(ctx, tree, "/", func(i node.FileInfo) error {
		paths = append(paths, i.Path)
		return nil
	}); err != nil || strings.Join(paths, " ") != "/ "+odd+" "+odd+"/b "+odd+"/f "+odd+"/l /c /c/b /c/l /g" {
		t.Errorf("Walk: %q, %v", paths, err)
	}
	local := filepath.Join(t.TempDir(), "x")
	if done, err := tree.Get(ctx, "/g", local, false, nil); err != nil || done.Files != 1 {
		t.Errorf("got %+v, %v", done, err)
	}
	if b, err := os.ReadFile(local); err != nil || string(b) != content {
		t.Errorf("the local file has %d bytes, %v", len(b), err)
	}
	if done, err := tree.Put(ctx, local, "/again", node.PutOptions{}, func(int64, int64) {}); err != nil || done.Files != 1 {
		t.Errorf("put %+v, %v", done, err)
	}
	if pins, err := route.Pins.Call(ctx, c, route.Pinning{CID: info.CID}); err != nil || len(pins) != 3 {
		t.Errorf("pinned for %+v, %v", pins, err)
	}
	for what, c := range map[string]struct{ err, want error }{
		"mkdir over a file":      {tree.Mkdir(ctx, "/g", 0o755, false), fs.ErrExist},
		"write to a folder":      {second(tree.Write(ctx, node.FileInfo{Path: "/c"}, strings.NewReader(""))), node.ErrIsFolder},
		"list a file":            {second(tree.List(ctx, "/g")), node.ErrNotFolder},
		"not empty":              {tree.Remove(ctx, "/c", false), node.ErrNotEmpty},
		"missing path":           {second(tree.Stat(ctx, "/none")), fs.ErrNotExist},
		"relative path":          {second(tree.Stat(ctx, "none")), node.ErrInput},
		"unpinned, never pinned": {route.Unpin.Call(ctx, c, route.Pinning{CID: info.CID}), node.ErrNotPinned},
		"get over a local file":  {second(tree.Get(ctx, "/g", local, false, nil)), fs.ErrExist},
		"put over a file":        {second(tree.Put(ctx, local, "/g", node.PutOptions{}, nil)), fs.ErrExist},
	} {
		if !errors.Is(c.err, c.want) {
			t.Errorf("%s: %v, want %v", what, c.err, c.want)
		}
	}
	var named *fs.PathError
	if _, err := tree.Stat(ctx, odd+"/none"); !errors.As(err, &named) || named.Path != odd+"/none" {
		t.Errorf("the error names no path: %v", err)
	}
	if err := tree.Remove(ctx, "/c", true); err != nil {
		t.Error(err)
	}
}

func second[T any](_ T, err error) error { return err }
