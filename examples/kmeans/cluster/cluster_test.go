//go:build e2e

package cluster

import (
	"bytes"
	"math"
	"testing"

	"github.com/meshnode/meshnode/examples/nodes/nodestest"
	"github.com/meshnode/meshnode/testnet"
)

func prepare(t testing.TB, nodes, points, dimensions, k int) (net *testnet.Net, path string, content []byte) {
	t.Helper()
	var b bytes.Buffer
	if err := WritePoints(&b, points, dimensions, k, 3); err != nil {
		t.Fatal(err)
	}
	return nodestest.Start(t, nodes), nodestest.Write(t, "points.csv", b.Bytes()), b.Bytes()
}

func centersOf(t testing.TB, net *testnet.Net, a Args) [][]float64 {
	t.Helper()
	result, err := Centres.Run(t.Context(), net.Node(0), a)
	if err != nil {
		t.Fatal(err)
	}
	got, err := result.Only(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func compare(t testing.TB, got, want [][]float64) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%d centers, want %d", len(got), len(want))
	}
	for i := range want {
		for j := range want[i] {
			if math.Abs(got[i][j]-want[i][j]) > Tolerance {
				t.Errorf("center %d is %v, want %v", i, got[i], want[i])
				break
			}
		}
	}
}

func TestKMeans(t *testing.T) {
	net, path, content := prepare(t, 3, 2000, 3, 4)
	got := centersOf(t, net, Args{Points: path, K: 4, Rounds: 5, Split: int64(len(content) / 12)})
	want, err := Sequential(bytes.NewReader(content), 4, 5)
	if err != nil {
		t.Fatal(err)
	}
	compare(t, got, want)
}

// BenchmarkKMeans alternates between two nodes and the sequential program. The cost metric is the
// ratio of their times.
func BenchmarkKMeans(b *testing.B) {
	const k, rounds = 10, 5
	net, path, content := prepare(b, 2, 100_000, 20, k)
	var mesh, sequentialTime float64
	for b.Loop() {
		began := b.Elapsed()
		got := centersOf(b, net, Args{Points: path, K: k, Rounds: rounds, Split: int64(len(content)/4 + 1)})
		middle := b.Elapsed()
		want, err := Sequential(bytes.NewReader(content), k, rounds)
		if err != nil {
			b.Fatal(err)
		}
		mesh, sequentialTime = mesh+(middle-began).Seconds(), sequentialTime+(b.Elapsed()-middle).Seconds()
		compare(b, got, want)
	}
	b.ReportMetric(mesh/sequentialTime, "cost")
	b.ReportMetric(sequentialTime/float64(b.N), "sequential-s/op")
}
