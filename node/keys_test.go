package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestKeysAreNotStored checks that every way to store a directory refuses the directory of a node,
// whether this one or another.
func TestKeysAreNotStored(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil, Config{})
	top := t.TempDir()
	other := filepath.Join(top, "project", "home")
	stopped, err := New(Config{Dir: other, Name: "other", Listen: loopback, Testing: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := stopped.Close(); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(top, link); err != nil {
		t.Fatal(err)
	}
	for i, path := range []string{n.cfg.Dir, other, top, link, filepath.Join(other, "mesh", "identity.key")} {
		_, added := n.Add(t.Context(), path, nil)
		_, put := n.Tree().Put(t.Context(), path, fmt.Sprint("/stolen", i), PutOptions{}, nil)
		_, run := n.Submit(t.Context(), JobSpec{Map: ProgramSpec{Kind: "exec", Command: "cat"}, Inputs: []string{path}}, nil)
		for how, err := range map[string]error{"add": added, "put": put, "submit": run} {
			if !errors.Is(err, ErrInput) || !strings.Contains(err.Error(), "is the home of a node") {
				t.Errorf("%s of %s: %v", how, path, err)
			}
		}
	}
	innocent := filepath.Join(t.TempDir(), "identity.key")
	if err := os.WriteFile(innocent, []byte("of something else"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Add(t.Context(), innocent, nil); err != nil {
		t.Errorf("an unrelated file with the name of a key: %v", err)
	}
}
