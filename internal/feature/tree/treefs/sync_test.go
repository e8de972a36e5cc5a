package treefs_test

import (
	"context"
	"os"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
	"github.com/meshnode/meshnode/protocol"
)

// copyRecorder records the content whose copies were waited for.
type copyRecorder struct {
	*treefstest.Tree
	waited []protocol.CID
}

func (c *copyRecorder) Copied(_ context.Context, root protocol.CID) error {
	c.waited = append(c.waited, root)
	return nil
}

// TestSyncReader syncs through a read-only handle, as sync(1) does: first a closed file, then one
// that another handle is writing.
func TestSyncReader(t *testing.T) {
	tree := &copyRecorder{Tree: treefstest.New(t)}
	f := newFS(t, tree, treefs.Options{})
	put(t, f, "/x", "closed")
	r := open(t, f, "/x", os.O_RDONLY)
	var w *treefs.Handle
	var want []protocol.CID
	for _, content := range []string{"closed", "edited"} {
		if content == "edited" {
			w = open(t, f, "/x", os.O_WRONLY)
			write(t, w, content, 0)
		}
		if err := r.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := tree.Content("/x"); got != content {
			t.Errorf("the tree has %q, want %q", got, content)
		}
		want = append(want, protocol.NewCID(protocol.CodecRaw, []byte(content)))
	}
	if !slices.Equal(tree.waited, want) {
		t.Errorf("Sync waited for the copies of %v, want %v", tree.waited, want)
	}
	closeHandle(t, w)
	closeHandle(t, r)
}
