//go:build e2e

package main

import (
	"bytes"
	"math"
	"testing"

	"github.com/meshnode/meshnode/examples/nodes/nodestest"
	"github.com/meshnode/meshnode/testnet"
)

// tolerance is the largest allowed difference between a weight and the sequential program's. The
// two add their sums in a different order.
const tolerance = 1e-9

func prepare(t testing.TB, nodes, samples int, a *Args) (net *testnet.Net, content []byte) {
	t.Helper()
	var b bytes.Buffer
	if err := writeSamples(&b, samples, a.Width, 3); err != nil {
		t.Fatal(err)
	}
	a.Samples = nodestest.Write(t, "samples.csv", b.Bytes())
	return nodestest.Start(t, nodes), b.Bytes()
}

func fit(t testing.TB, net *testnet.Net, a Args) []float64 {
	t.Helper()
	result, err := logReg.Run(t.Context(), net.Node(0), a)
	if err != nil {
		t.Fatal(err)
	}
	got, err := result.Only(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func compare(t testing.TB, got []float64, content []byte, a Args) {
	t.Helper()
	want, err := sequential(bytes.NewReader(content), a)
	if err != nil || len(got) != len(want) {
		t.Fatalf("%v, want %v, %v", got, want, err)
	}
	for i := range want {
		if math.Abs(got[i]-want[i]) > tolerance {
			t.Fatalf("the weights are %v, want %v", got, want)
		}
	}
}

// TestLogReg uses twelve splits, so that gradients are merged in several steps.
func TestLogReg(t *testing.T) {
	a := Args{Width: 3, Rounds: 8, Rate: 0.5}
	net, content := prepare(t, 3, 2000, &a)
	a.Split = int64(len(content) / 12)
	got := fit(t, net, a)
	compare(t, got, content, a)
	if got[3] < got[1] || got[1] < 0 {
		t.Errorf("the weights %v do not match the distribution of the samples", got)
	}
}

// BenchmarkLogReg alternates between two nodes and the sequential program. The cost metric is the
// ratio of their times.
func BenchmarkLogReg(b *testing.B) {
	a := Args{Width: 20, Rounds: 5, Rate: 0.5}
	net, content := prepare(b, 2, 100_000, &a)
	a.Split = int64(len(content)/4 + 1)
	var mesh, sequentialTime float64
	for b.Loop() {
		began := b.Elapsed()
		got := fit(b, net, a)
		middle := b.Elapsed()
		compare(b, got, content, a)
		mesh, sequentialTime = mesh+(middle-began).Seconds(), sequentialTime+(b.Elapsed()-middle).Seconds()
	}
	b.ReportMetric(mesh/sequentialTime, "cost")
	b.ReportMetric(sequentialTime/float64(b.N), "sequential-s/op")
}
