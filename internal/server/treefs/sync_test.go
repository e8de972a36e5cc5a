package treefs_test

import (
	"context"
	"os"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/server/treefs"
	"github.com/meshnode/meshnode/internal/server/treefs/treefstest"
	"github.com/meshnode/meshnode/protocol"
)

// copying notes of what copies were waited for.
type copying struct {
	*treefstest.Memory
	waited []protocol.CID
}

func (c *copying) Copied(_ context.Context, root protocol.CID) error {
	c.waited = append(c.waited, root)
	return nil
}

// TestSyncReader waits for the copies of a file that is open for reading only, as sync(1)
// does: of one that was closed, and of one that another is writing.
func TestSyncReader(t *testing.T) {
	tree := &copying{Memory: treefstest.New()}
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
			t.Errorf("others see %q, want %q", got, content)
		}
		want = append(want, protocol.NewCID(protocol.CodecRaw, []byte(content)))
	}
	if !slices.Equal(tree.waited, want) {
		t.Errorf("it waited for copies of %v, want %v", tree.waited, want)
	}
	closeHandle(t, w)
	closeHandle(t, r)
}
