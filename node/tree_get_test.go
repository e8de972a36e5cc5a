package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/node"
)

// TestGetKeepsLocalFileOfOtherKind checks that Get replaces neither a local file with a directory nor a
// directory with a file, and that it finds the conflict before it writes anything.
func TestGetKeepsLocalFileOfOtherKind(t *testing.T) {
	t.Parallel()
	net, ctx, dir := mesh(t), t.Context(), t.TempDir()
	tree := net.Node(0).Tree()
	must(t, tree.Mkdir(ctx, "/x/n", 0o755, true))
	must(t, create(ctx, tree, "/x/a", "text"))
	must(t, create(ctx, tree, "/x/z", "text"))
	file, directory := filepath.Join(dir, "n"), filepath.Join(dir, "z")
	must(t, os.WriteFile(file, []byte("precious"), 0o600))
	for range 2 {
		if _, err := tree.Get(ctx, "/x", dir, true, nil); !errors.Is(err, node.ErrInput) {
			t.Errorf("get: %v", err)
		}
		if text, err := os.ReadFile(file); err != nil || string(text) != "precious" {
			t.Errorf("the file holds %q, %v", text, err)
		}
		if _, err := os.Stat(filepath.Join(dir, "a")); err == nil {
			t.Error("others were written")
		}
		must(t, os.MkdirAll(directory, 0o755))
	}
	must(t, os.Remove(file))
	if _, err := tree.Get(ctx, "/x", dir, true, nil); !errors.Is(err, node.ErrInput) {
		t.Errorf("get: %v", err)
	}
	must(t, os.Remove(directory))
	_, err := tree.Get(ctx, "/x", dir, true, nil)
	must(t, err)
}
