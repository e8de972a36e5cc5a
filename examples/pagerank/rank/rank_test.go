//go:build e2e

package rank

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/examples/nodes/nodestest"
	"github.com/meshnode/meshnode/node"
	ds "github.com/meshnode/meshnode/node/dataset"
)

func links(t testing.TB, pages int) (path string, content []byte) {
	t.Helper()
	var b bytes.Buffer
	if err := WriteLinks(&b, pages, 7); err != nil {
		t.Fatal(err)
	}
	return nodestest.Write(t, "links.txt", b.Bytes()), b.Bytes()
}

// check compares ranks with those of the sequential program.
func check(t testing.TB, got []ds.Pair[int32, float64], content []byte, rounds int) {
	t.Helper()
	want, err := Sequential(bytes.NewReader(content), rounds)
	if err != nil {
		t.Fatal(err)
	}
	if len(got) != len(want) {
		t.Fatalf("%d pages, want %d", len(got), len(want))
	}
	sum, worst := 0.0, 0.0
	for _, p := range got {
		sum += p.Value
		worst = max(worst, math.Abs(p.Value-want[p.Key])/want[p.Key])
	}
	if worst > Tolerance || math.Abs(sum-1) > 1e-9 {
		t.Errorf("the largest relative error is %g, and the ranks sum to %.12f", worst, sum)
	}
	t.Logf("%d pages, largest relative error %g", len(got), worst)
}

func collect(t testing.TB, n *node.Node, a Args) []ds.Pair[int32, float64] {
	t.Helper()
	result, err := Pages.Run(t.Context(), n, a)
	if err != nil {
		t.Fatal(err)
	}
	ranks, err := result.Collect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return ranks
}

// TestPageRank runs the job twice on three nodes. The ranks must match the sequential program's,
// and both runs must agree bit for bit.
func TestPageRank(t *testing.T) {
	t.Parallel()
	path, content := links(t, 500)
	net := nodestest.Start(t, 3)
	ranks := collect(t, net.Node(1), Args{path, 10, 3})
	check(t, ranks, content, 10)
	if again := collect(t, net.Node(2), Args{path, 10, 3}); !slices.Equal(ranks, again) {
		t.Error("the same job returned different ranks")
	}
}

// BenchmarkPageRank alternates between two nodes and the sequential program. The cost metric is the
// ratio of their times.
func BenchmarkPageRank(b *testing.B) {
	const pages, rounds = 50_000, 10
	path, content := links(b, pages)
	net := nodestest.Start(b, 2)
	var mesh, sequentialTime float64
	for b.Loop() {
		began := b.Elapsed()
		ranks := collect(b, net.Node(0), Args{path, rounds, 2})
		middle := b.Elapsed()
		check(b, ranks, content, rounds)
		mesh, sequentialTime = mesh+(middle-began).Seconds(), sequentialTime+(b.Elapsed()-middle).Seconds()
	}
	b.ReportMetric(mesh/sequentialTime, "cost")
	b.ReportMetric(sequentialTime/float64(b.N), "sequential-s/op")
}
