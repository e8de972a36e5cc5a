//go:build e2e

package exchange

import (
	"bytes"
	"testing"
)

// TestManyFetchAtOnce fetches one file on many nodes, from the source and from each other.
func TestManyFetchAtOnce(t *testing.T) {
	source := newNode(t)
	content := noise(5, 9*mib+5)
	root := source.add(t, content)
	ctx := timely(t)
	var nodes []*node
	for range 8 {
		nodes = append(nodes, newNode(t))
	}
	errs := make(chan error, len(nodes))
	for _, n := range nodes {
		sources := n.knows(source)
		for _, other := range nodes {
			if other != n {
				n.knows(other)
			}
		}
		go func() { errs <- n.x.FetchDAG(ctx, root, sources) }()
	}
	for range nodes {
		ok(t, <-errs)
	}
	for i, n := range nodes {
		if !bytes.Equal(n.read(t, root), content) {
			t.Errorf("node %d has the wrong content", i)
		}
	}
	source.x.mu.Lock()
	defer source.x.mu.Unlock()
	if len(source.x.downloads) > 0 {
		t.Error("downloads that have ended are remembered")
	}
}
