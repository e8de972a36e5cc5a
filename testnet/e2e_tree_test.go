//go:build e2e

package testnet_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestPutAndGetDirectory puts a directory through one node, kills two nodes, and gets the directory through
// another. It also repeats both transfers, with and without force.
func TestPutAndGetDirectory(t *testing.T) {
	t.Parallel()
	net, ctx := start(t, testnet.Config{Nodes: 7})
	dir := t.TempDir()
	var want []string
	for i := range 40 {
		at := filepath.Join(dir, "in", fmt.Sprint("folder ", i%4), fmt.Sprintf("%0*d", 255-i, i)) // names may have 255 bytes
		if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o755),
			os.WriteFile(at, bytes.Repeat([]byte(fmt.Sprintln(i)), 1+i*300), fs.FileMode(0o444+i%2*0o200))); err != nil {
			t.Fatal(err)
		}
		want = append(want, at)
	}
	if err := os.Symlink("0", filepath.Join(dir, "in", "link")); err != nil {
		t.Fatal(err)
	}
	done, err := net.Node(0).Tree().Put(ctx, filepath.Join(dir, "in"), "/in", node.PutOptions{}, nil)
	if err != nil || done.Files != 40 || done.Folders != 5 || done.Links != 1 {
		t.Fatalf("put: %+v, %v", done, err)
	}
	if err := os.Symlink("in", filepath.Join(dir, "to in")); err != nil {
		t.Fatal(err)
	}
	if linked, err := net.Node(0).Tree().Put(ctx, filepath.Join(dir, "to in"), "/linked", node.PutOptions{}, nil); err != nil || linked.Files != 40 {
		t.Errorf("put through a link: %+v, %v", linked, err)
	}
	if err := net.Node(0).Tree().Remove(ctx, "/linked", true); err != nil {
		t.Error(err)
	}
	if _, err := net.Node(0).Tree().Put(ctx, filepath.Join(dir, "in"), "/in", node.PutOptions{}, nil); !errors.Is(err, fs.ErrExist) {
		t.Errorf("put again: %v", err)
	}
	if again, err := net.Node(1).Tree().Put(ctx, filepath.Join(dir, "in"), "/in", node.PutOptions{Force: true}, nil); err != nil ||
		again.Skipped != 40 || again.Files != 0 {
		t.Errorf("put again with force: %+v, %v", again, err)
	}
	net.Kill(0)
	net.Kill(1)
	converge(t, net)
	out := filepath.Join(dir, "out")
	if done, err := net.Node(4).Tree().Get(ctx, "/in", out, false, nil); err != nil || done.Files != 40 || done.Links != 1 {
		t.Fatalf("get: %+v, %v", done, err)
	}
	for _, at := range want {
		below, _ := filepath.Rel(filepath.Join(dir, "in"), at)
		a, _ := os.ReadFile(at)
		b, err := os.ReadFile(filepath.Join(out, below))
		if err != nil || !bytes.Equal(a, b) {
			t.Errorf("%s differs: %v", below, err)
		}
		was, _ := os.Stat(at)
		if is, err := os.Stat(filepath.Join(out, below)); err != nil || is.Mode() != was.Mode() {
			t.Errorf("%s has a different mode: %v, %v", below, is, err)
		}
	}
	if again, err := net.Node(5).Tree().Get(ctx, "/in", out, true, nil); err != nil || again.Skipped != 40 {
		t.Errorf("get again with force: %+v, %v", again, err)
	}
	if again, err := net.Node(5).Tree().Get(ctx, "/in", filepath.Join(dir, "in"), true, nil); err != nil || again.Skipped != 40 {
		t.Errorf("get over the source of the put: %+v, %v", again, err)
	}
	if _, err := net.Node(5).Tree().Get(ctx, "/in", out, false, nil); !errors.Is(err, fs.ErrExist) {
		t.Errorf("get again: %v", err)
	}
	pins, err := net.Node(6).Pins(ctx, "")
	if err != nil || len(pins) != 40 {
		t.Errorf("%d pins, %v", len(pins), err)
	}
	if err := net.Node(6).Tree().Remove(ctx, "/in", true); err != nil {
		t.Fatal(err)
	}
	if pins, err := net.Node(3).Pins(ctx, ""); err != nil || len(pins) != 0 {
		t.Errorf("%d pins after removing everything, %v", len(pins), err)
	}
}
