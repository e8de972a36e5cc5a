//go:build e2e

package replica_test

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/simnet"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	mib = 1 << 20
	// uplink is the bandwidth of node 0 in bytes per second. The tests run in virtual time.
	uplink = 2_500_000
)

// behindUplink starts a mesh whose node 0 has slow links.
func behindUplink(t *testing.T, size int) (*clustertest.Mesh, []*node) {
	mesh, nodes := start(t, size, serve)
	for i := 1; i < size; i++ {
		mesh.Net.SetLink(0, i, simnet.Link{Latency: 5 * time.Millisecond, Bandwidth: uplink})
	}
	return mesh, nodes
}

// writeNoise stores files that do not compress.
func writeNoise(n *node, seed byte, files, size int) (roots []protocol.CID) {
	random, data := rand.NewChaCha8([32]byte{seed}), make([]byte, size)
	for range files {
		_, _ = random.Read(data) // never fails
		roots = append(roots, n.Write(string(data)))
	}
	return roots
}

// sentBy returns the bytes that a node has sent to all others.
func sentBy(mesh *clustertest.Mesh, from int, nodes []*node) (bytes int) {
	for to := range nodes {
		bytes += mesh.Net.Carried(from, to)
	}
	return bytes
}

func TestCopiesAreChained(t *testing.T) {
	for name, test := range map[string]struct {
		copies, files, size int
		background          bool
		someLeaves          bool // each holder already has another leaf
	}{
		"one file":         {copies: 3, files: 1, size: 8 * mib},
		"five copies":      {copies: 5, files: 1, size: 8 * mib},
		"several files":    {copies: 3, files: 3, size: 3 * mib},
		"small files":      {copies: 3, files: 300, size: 20 << 10},
		"background":       {copies: 3, files: 1, size: 8 * mib, background: true},
		"different leaves": {copies: 3, files: 1, size: 8 * mib, someLeaves: true},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) {
				mesh, nodes := behindUplink(t, test.copies)
				roots, total := writeNoise(nodes[0], 1, test.files, test.size), test.files*test.size
				if test.someLeaves {
					data, err := nodes[0].Store.Get(t.Context(), roots[0])
					must(t, err)
					leaves, err := storage.Links(roots[0], data)
					must(t, err)
					for i, n := range nodes[1:] {
						must(t, n.Replicas.FetchBlocks(t.Context(), leaves[i:i+1], nodes[0].ID))
					}
				}
				before, began := sentBy(mesh, 0, nodes), time.Now()
				copies, err := nodes[0].Replicas.Place(t.Context(),
					replica.Placement{Key: "key", Roots: roots, Copies: test.copies, Background: test.background})
				if err != nil || copies != test.copies {
					t.Fatalf("made %d copies: %v", copies, err)
				}
				if sent := sentBy(mesh, 0, nodes) - before; sent > total*11/10 {
					t.Errorf("the source sent %d bytes for %d of content", sent, total)
				}
				if took, once := time.Since(began).Seconds(), float64(total)/uplink; took > 1.2*once {
					t.Errorf("the copies took %.1f s, and one takes %.1f s", took, once)
				}
			})
		})
	}
}

func TestChainSurvivesItsFirstHolder(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		const size = 8 * mib
		mesh, nodes := behindUplink(t, 4)
		roots := writeNoise(nodes[0], 1, 1, size)
		placed := make(chan error)
		go func() {
			_, err := nodes[0].Replicas.Place(t.Context(), replica.Placement{Key: "key", Roots: roots, Copies: 4})
			placed <- err
		}()
		first := 1
		for ; mesh.Net.Carried(0, first) < size/2; first = first%3 + 1 {
			time.Sleep(10 * time.Millisecond)
		}
		mesh.Kill(first)
		must(t, <-placed)
		for i, n := range nodes {
			if i != first && !n.Holds(roots[0]) {
				t.Errorf("node %d has no copy", i)
			}
		}
		if sent := sentBy(mesh, 0, nodes); sent > size*7/4 {
			t.Errorf("the source sent %d bytes for %d of content", sent, size)
		}
	})
}

// TestBackgroundYields reads a file from a node that is making a copy in the background.
func TestBackgroundYields(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		const size = 8 * mib
		mesh, nodes := behindUplink(t, 3)
		copied, read := writeNoise(nodes[0], 1, 1, size), writeNoise(nodes[0], 2, 1, size)
		done := make(chan error)
		go func() { done <- nodes[1].Replicas.FetchDAG(t.Context(), read[0], nodes[0].ID) }()
		go func() {
			_, err := nodes[0].Replicas.Hold(context.Background(), nodes[2].ID,
				&protocol.Hold{Roots: copied, Sources: nodes[0].Cluster.Alive(), Background: true})
			done <- err
		}()
		must(t, <-done)
		if sent := mesh.Net.Carried(0, 2); !nodes[1].Holds(read[0]) || sent < size/16 || sent > size/4 {
			t.Errorf("%d bytes were copied while %d were read, want about a seventh", sent, size)
		}
		must(t, <-done)
	})
}

func TestSlowLinksCompress(t *testing.T) {
	for bandwidth, compress := range map[int64]bool{uplink: true, 50 * uplink: false} {
		clustertest.Run(t, func(t *testing.T) {
			const size = 16 * mib
			mesh, nodes := start(t, 2, serve)
			mesh.Net.SetLink(0, 1, simnet.Link{Bandwidth: bandwidth})
			var text strings.Builder
			for random := rand.New(rand.NewPCG(1, 2)); text.Len() < size; {
				text.WriteString([]string{"a rose is a rose ", "so it goes ", "to be or not to be\n"}[random.IntN(3)])
			}
			must(t, nodes[1].Replicas.FetchDAG(t.Context(), nodes[0].Write(text.String()), nodes[0].ID))
			if sent := mesh.Net.Carried(0, 1); compress && sent > size/3 || !compress && sent < size {
				t.Errorf("at %d bytes per second, %d bytes of text took %d", bandwidth, size, sent)
			}
		})
	}
}
