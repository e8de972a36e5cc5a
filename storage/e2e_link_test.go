//go:build e2e

package storage

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestJoinedFilesShareLeaves links, interrupts, collects and restarts at random, with files that have leaves in common.
func TestJoinedFilesShareLeaves(t *testing.T) {
	t.Parallel()
	chunks := [][]byte{dagtest.Noise(1, ChunkSize), dagtest.Noise(2, ChunkSize), make([]byte, ChunkSize)}
	r, l := rand.New(rand.NewPCG(1, 2)), newLinking(t)
	kept := map[protocol.CID][]byte{}
	var roots []protocol.CID
	for range 40 {
		data := slices.Concat(chunks[r.IntN(3)], chunks[r.IntN(3)][:[]int{9, 9000, ChunkSize}[r.IntN(3)]])
		switch r.IntN(6) {
		case 0:
			_, _, _ = l.link(data, false, 1) // it fails unless the store has the other leaf
		case 1:
			for len(roots) > 1 {
				delete(kept, roots[0])
				roots = roots[1:]
			}
			for path := range l.links {
				ok(t, os.Remove(path))
			}
			clear(l.links)
			l.collect(roots...)
		case 2:
			l.reopen(func() {})
		default:
			root, _, err := l.link(data, false, 2)
			ok(t, err)
			kept[root], roots = data, append(roots, root)
		}
		l.check(kept)
	}
	l.collect()
	equal(t, "files after a collection", len(l.dataFiles()), 0)
}
