//go:build e2e

package treefs_test

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
)

// TestConcurrentOperations writes, moves, lists and removes files from many goroutines.
func TestConcurrentOperations(t *testing.T) {
	tree := treefstest.New(t)
	f := newFS(t, tree, treefs.Options{})
	ctx := t.Context()
	var all sync.WaitGroup
	for i := range 16 {
		all.Go(func() {
			dir := fmt.Sprint("/", i%4)
			_ = f.Mkdir(ctx, dir, 0o755)
			for k := range 30 {
				own, shared := fmt.Sprint(dir, "/", i, ".", k), dir+"/shared"
				for _, name := range []string{own, shared} {
					h, err := f.Open(ctx, name, os.O_RDWR|os.O_CREATE, 0o644)
					if err != nil {
						t.Error(err)
						continue
					}
					if _, err := h.WriteAt(ctx, []byte(own), int64(i)*100); err != nil {
						t.Error(err)
					}
					if err := h.Close(ctx); err != nil {
						t.Error(err)
					}
				}
				if err := f.Rename(ctx, own, own+".moved", true); err != nil {
					t.Error(err)
				}
				if _, err := f.List(ctx, dir); err != nil {
					t.Error(err)
				}
				if err := f.Remove(ctx, own+".moved", false); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	for i := range 4 {
		got := tree.Content(fmt.Sprint("/", i, "/shared"))
		for k := i; k < 16; k += 4 {
			if want := fmt.Sprint("/", i, "/", k, ".29"); !strings.HasPrefix(got[k*100:], want) {
				t.Errorf("%s: the write of goroutine %d is missing", want, k)
			}
		}
	}
}
