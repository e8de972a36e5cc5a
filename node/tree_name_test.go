//go:build e2e

package node_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// TestFailedWriteLeavesNoPin checks that a write to an invalid path pins nothing, and that Link
// refuses a directory's CID.
func TestFailedWriteLeavesNoPin(t *testing.T) {
	t.Parallel()
	net, ctx := mesh(t), t.Context()
	tree := net.Node(0).Tree()
	if err := tree.Mkdir(ctx, "/folder", 0o755, false); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("file"), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 5 {
		if _, err := tree.Put(ctx, file, "/none/x", node.PutOptions{}, nil); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("put: %v", err)
		}
		for name, want := range map[string]error{"/none/x": fs.ErrNotExist, "/folder": node.ErrIsFolder} {
			if _, err := tree.Write(ctx, node.FileInfo{Path: name, Mode: 0o644}, strings.NewReader(name)); !errors.Is(err, want) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if pins, err := net.Node(1).Pins(ctx, protocol.CID("")); err != nil || len(pins) > 0 {
		t.Errorf("pins: %+v, %v", pins, err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "x"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	added, err := net.Node(0).Add(ctx, dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := tree.Link(ctx, node.FileInfo{Path: "/linked", CID: added.CID, Size: 1}); err == nil {
		t.Error("a folder got the name of a file")
	}
	if _, err := tree.Stat(ctx, "/linked"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("it is there: %v", err)
	}
}

// TestNewNamesReplaceNothing gives one name to different files on two nodes at once. One node must get
// an error and keep its file.
func TestNewNamesReplaceNothing(t *testing.T) {
	t.Parallel()
	net, ctx, refused := mesh(t), t.Context(), false
	for round := range 10 {
		to := fmt.Sprintf("/t%d", round)
		errs := make([]error, 2)
		var wg sync.WaitGroup
		for i := range errs {
			tree, text := net.Node(i).Tree(), fmt.Sprint(round, i)
			from := to + "-" + text[len(text)-1:]
			if _, err := tree.Write(ctx, node.FileInfo{Path: from, Mode: 0o644}, strings.NewReader(text)); err != nil {
				t.Fatal(err)
			}
			wg.Go(func() {
				if round%2 == 0 {
					errs[i] = tree.CopyNew(ctx, from, to, true)
				} else {
					_, errs[i] = tree.Write(ctx, node.FileInfo{Path: to, Mode: 0o644, New: true}, strings.NewReader(text))
				}
			})
		}
		wg.Wait()
		if errs[0] == nil && errs[1] == nil {
			t.Errorf("round %d: both have the name", round)
		}
		refused = refused || errors.Is(errors.Join(errs...), fs.ErrExist) // on a busy machine it may be another error
		all, err := net.Node(2).Tree().List(ctx, "/")
		if err != nil {
			t.Fatal(err)
		}
		if want := (round/2+1)*5 - (1-round%2)*3; len(all) < want {
			t.Errorf("after round %d there are %d files of %d", round, len(all), want)
		}
	}
	if !refused {
		t.Error("no node got fs.ErrExist")
	}
}

// TestInterruptedPut fails one file of a large Put. The files that were replaced must not stay pinned.
func TestInterruptedPut(t *testing.T) {
	t.Parallel()
	net, ctx, dir := mesh(t), t.Context(), filepath.Join(t.TempDir(), "d")
	tree := net.Node(0).Tree()
	must(t, os.Mkdir(dir, 0o755))
	put := func(text string) error {
		for i := range 20 {
			must(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%02d", i)), fmt.Append(nil, text, i), 0o600))
		}
		_, err := tree.Put(ctx, dir, "/d", node.PutOptions{Force: true}, nil)
		return err
	}
	must(t, put("old"))
	must(t, tree.Remove(ctx, "/d/10", false))
	must(t, tree.Mkdir(ctx, "/d/10", 0o755, false))
	if err := put("new"); !errors.Is(err, node.ErrIsFolder) {
		t.Errorf("put over a folder: %v", err)
	}
	files, err := tree.List(ctx, "/d")
	must(t, err)
	named := map[string]protocol.CID{}
	for _, f := range files {
		if f.Kind == node.KindFile {
			named[f.Path] = f.CID
		}
	}
	pins, err := net.Node(1).Pins(ctx, protocol.CID(""))
	must(t, err)
	for _, p := range pins {
		if named[p.Path] != p.CID {
			t.Errorf("%s is kept for %s, which is %s", p.CID, p.Path, named[p.Path])
		}
	}
	if len(named) != 19 || len(pins) != 19 {
		t.Errorf("%d files and %d pins, want 19", len(named), len(pins))
	}
}
