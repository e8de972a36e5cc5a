//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestRoundTrips counts the round trips from submitting one tiny task until its result is
// available. In virtual time, only the network latency takes any time.
func TestRoundTrips(t *testing.T) {
	t.Parallel()
	const trip, most = 50 * time.Millisecond, 10
	cfg := testnet.Config{Nodes: 5, Slots: 2, Brisk: true, Funcs: map[string]node.Func{"copy": copyFunc}, Link: testnet.Link{Latency: trip / 2}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		time.Sleep(10 * time.Second) // until the round trips are measured
		var all []float64
		for i := range 20 {
			path, text := filepath.Join(t.TempDir(), "lines"), fmt.Sprintf("a\nb\n%d\n", i)
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			added, err := net.Node(0).Add(t.Context(), path, nil)
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			job, err := net.Node(0).Submit(t.Context(), node.JobSpec{Map: function("copy"), Inputs: []string{added.CID.String()}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			submitted, provisional := time.Since(began), time.Duration(0)
			if _, err := net.Node(0).Wait(t.Context(), job, func(s node.JobStatus) {
				if provisional == 0 && s.Root.Defined() {
					provisional = time.Since(began)
				}
			}); err != nil {
				t.Fatal(err)
			}
			ended := time.Since(began)
			var got bytes.Buffer
			if _, err := net.Node(0).Result(t.Context(), job, &got); err != nil || got.String() != text {
				t.Errorf("got %q, want %q; %v", got.String(), text, err)
			}
			trips := func(d time.Duration) float64 { return float64(d) / float64(trip) }
			took := time.Since(began)
			t.Logf("round trips: %.1f; submitted after %.1f, provisional %.1f, final %.1f", trips(took), trips(submitted), trips(provisional), trips(ended))
			if i >= 10 { // by now, every node has been a coordinator and knows the others' capabilities
				all = append(all, trips(took))
			}
		}
		slices.Sort(all)
		if median := all[len(all)/2]; median > most {
			t.Errorf("a tiny task took %.1f round trips, want at most %d", median, most)
		}
	})
}

// TestManyTasksFarApart runs 200 tasks of 50 ms on ten slots with a round trip of 50 ms. Each slot
// has 1 s of work, and communication may add about as much again.
func TestManyTasksFarApart(t *testing.T) {
	t.Parallel()
	const trip, tasks, most = 50 * time.Millisecond, 200, 2300 * time.Millisecond
	naps := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		time.Sleep(50 * time.Millisecond)
		return copyFunc(ctx, in, out, log)
	}
	cfg := testnet.Config{Nodes: 5, Slots: 2, Brisk: true, Funcs: map[string]node.Func{"nap": naps}, Link: testnet.Link{Latency: trip / 2}}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		time.Sleep(10 * time.Second) // until the round trips are measured
		var all []time.Duration
		for i := range 9 {
			var text strings.Builder
			for line := range tasks {
				fmt.Fprintf(&text, "%07d\n", 10*line+i)
			}
			path := filepath.Join(t.TempDir(), "lines")
			if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
				t.Fatal(err)
			}
			added, err := net.Node(0).Add(t.Context(), path, nil)
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			job, err := net.Node(0).Submit(t.Context(),
				node.JobSpec{Map: function("nap"), Inputs: []string{added.CID.String()}, Split: int64(text.Len() / tasks)}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if s, err := net.Node(0).Wait(t.Context(), job, nil); err != nil || s.Total != tasks+1 {
				t.Fatalf("%d tasks, %v", s.Total, err)
			}
			ended := time.Since(began)
			var got bytes.Buffer
			if _, err := net.Node(0).Result(t.Context(), job, &got); err != nil || got.String() != text.String() {
				t.Errorf("got %q, %v", got.String(), err)
			}
			t.Logf("%s, with the result %s", ended, time.Since(began))
			all = append(all, time.Since(began))
		}
		slices.Sort(all)
		if median := all[len(all)/2]; median > most {
			t.Errorf("%d tasks took %s, want at most %s", tasks, median, most)
		}
	})
}

// TestSmallFilesAreBatched downloads a directory of small files from distant nodes, and checks that
// each round trip fetches many of them.
func TestSmallFilesAreBatched(t *testing.T) {
	t.Parallel()
	const trip, files, most = 50 * time.Millisecond, 600, 12
	simulate(t, testnet.Config{Nodes: 5, Brisk: true, Link: testnet.Link{Latency: trip / 2}}, func(t *testing.T, net *testnet.Net) {
		dir := filepath.Join(t.TempDir(), "in")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		for i := range files {
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), fmt.Append(nil, i%50), 0o600); err != nil { // many files are identical
				t.Fatal(err)
			}
		}
		added, err := net.Node(0).Add(t.Context(), dir, nil)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 5 { // two of the nodes have no copy
			out, began := filepath.Join(t.TempDir(), "out"), time.Now()
			if err := net.Node(i).Get(t.Context(), added.CID, out, nil); err != nil {
				t.Fatal(err)
			}
			if trips := time.Since(began) / trip; trips > most {
				t.Errorf("node %d needed %d round trips for %d files, want at most %d", i, trips, files, most)
			}
			if got, err := os.ReadFile(filepath.Join(out, "599")); err != nil || string(got) != "49" {
				t.Errorf("the last file has %q, %v", got, err)
			}
		}
	})
}
