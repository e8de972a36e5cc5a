package mesh

import (
	"os"
	"testing"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// TestCopiedFolder checks that a node, its copy and a third member all detect the duplicate.
func TestCopiedFolder(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		awaitSaved(t, a, b)
		cfg := b.cfg
		cfg.Join, cfg.Boot, cfg.Name, cfg.Dir = "", 0, "copy", t.TempDir()
		if err := os.CopyFS(cfg.Dir, os.DirFS(string(b.dir))); err != nil {
			t.Fatal(err)
		}
		c := launch(t, cfg)
		for r, other := range map[*testNode]string{b: "copy", c: "test"} {
			meshtest.Await(t, "the node to detect its duplicate", func() bool { return r.Twin() != nil })
			if clone := r.Twin(); clone.Name != other || len(clone.Addrs) == 0 {
				t.Errorf("the other is %+v", clone)
			}
		}
		if duplicates := a.Health().Twins; len(duplicates[b.ID()]) != 2 || a.Twin() != nil {
			t.Errorf("a third one knows of %v", duplicates)
		}
	})
}
