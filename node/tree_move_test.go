//go:build e2e

package node_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/node"
)

// TestMovesLoseNoWrite writes a file while another node moves it. The new content must be under one of
// the two names.
func TestMovesLoseNoWrite(t *testing.T) {
	t.Parallel()
	net, ctx := mesh(t), t.Context()
	for round := range 12 {
		from, to := fmt.Sprintf("/from%d", round), fmt.Sprintf("/to%d", round)
		must(t, create(ctx, net.Node(2).Tree(), from, "old"))
		var moved, wrote error
		var wg sync.WaitGroup
		wg.Go(func() { moved = net.Node(0).Tree().Rename(ctx, from, to) })
		wg.Go(func() { wrote = create(ctx, net.Node(1).Tree(), from, "new") })
		wg.Wait()
		if moved != nil || wrote != nil {
			t.Logf("round %d: %v, %v", round, moved, wrote)
		}
		if at := []string{textAt(t, net.Node(2).Tree(), from), textAt(t, net.Node(2).Tree(), to)}; wrote == nil && !slices.Contains(at, "new") {
			t.Errorf("round %d: the write was lost: the names hold %q", round, at)
		}
	}
}

// TestConcurrentMoves moves a file on two nodes at once. One must succeed, and the other must create
// nothing.
func TestConcurrentMoves(t *testing.T) {
	t.Parallel()
	net, ctx := mesh(t), t.Context()
	for round := range 12 {
		from := fmt.Sprintf("/from%d", round)
		must(t, create(ctx, net.Node(2).Tree(), from, "text"))
		errs := make([]error, 2)
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { errs[i] = net.Node(i).Tree().CopyNew(ctx, from, fmt.Sprintf("/to%d-%d", round, i), true) })
		}
		wg.Wait()
		there := 0
		for i, err := range errs {
			text := textAt(t, net.Node(2).Tree(), fmt.Sprintf("/to%d-%d", round, i))
			if text != "" {
				there++
			}
			if (text == "text") != (err == nil) {
				t.Errorf("round %d: node %d says %v, and its target holds %q", round, i, err, text)
			}
		}
		if there != 1 {
			t.Errorf("round %d: %d targets hold the file", round, there)
		}
	}
}

// TestDirectoryMoveLosesNoWrite creates and replaces files in a directory while another node moves it. Every
// acknowledged write must be visible afterward.
func TestDirectoryMoveLosesNoWrite(t *testing.T) {
	t.Parallel()
	net, ctx := mesh(t), t.Context()
	tree := net.Node(0).Tree()
	must(t, tree.Mkdir(ctx, "/from/below", 0o755, true))
	want := map[string]string{}
	for i := range 60 {
		name := fmt.Sprintf("%s%02d", []string{"", "below/"}[i%2], i)
		want[name] = "old"
		must(t, create(ctx, tree, "/from/"+name, "old"))
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	wg.Go(func() { must(t, tree.Rename(ctx, "/from", "/to")) })
	for i := range 30 {
		wg.Go(func() {
			name := fmt.Sprintf("%s%02d", []string{"", "below/"}[i%2], i*3)
			if err := create(ctx, net.Node(1).Tree(), "/from/"+name, "new"); err != nil {
				return // the directory is gone, and the writer got an error
			}
			mu.Lock()
			defer mu.Unlock()
			want[name] = "new"
		})
	}
	wg.Wait()
	got := map[string]string{}
	must(t, net.Node(2).Tree().Walk(ctx, "/", func(i node.FileInfo) error {
		if i.Kind == node.KindFile {
			_, name, _ := strings.Cut(i.Path[1:], "/")
			got[name] = textAt(t, net.Node(2).Tree(), i.Path)
		}
		return nil
	}))
	for name, text := range want {
		if got[name] != text {
			t.Errorf("%s holds %q, want %q", name, got[name], text)
		}
	}
}
