//go:build e2e

package testnet_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// falseDeaths returns the events in which one healthy node suspected another or declared it dead.
func falseDeaths(list []testnet.Event, faulty ...int) []testnet.Event {
	return slices.DeleteFunc(slices.Clone(list), func(e testnet.Event) bool {
		return e.Kind != testnet.SawDead && e.Kind != testnet.SawSuspect || slices.Contains(faulty, e.Node) || slices.Contains(faulty, e.Peer)
	})
}

// TestShortTasksFarApart checks that distant machines share short tasks. Each prefetches as many
// tasks as it completes while the next ones are in transit.
func TestShortTasksFarApart(t *testing.T) {
	t.Parallel()
	short := func(ctx context.Context, in io.Reader, out, log io.Writer) error {
		time.Sleep(50 * time.Millisecond)
		return copyFunc(ctx, in, out, log)
	}
	cfg := testnet.Config{
		Nodes: 5, Slots: 2, Brisk: true, Funcs: map[string]node.Func{"slow": short},
		Link: testnet.Link{Latency: 100 * time.Millisecond, Bandwidth: 12 << 20},
	}
	simulate(t, cfg, func(t *testing.T, net *testnet.Net) {
		time.Sleep(10 * time.Second) // until the round trips are measured
		checkBalanced(t, net, 200)
	})
}

// addReplicated adds a file and checks that it is fully replicated.
func addReplicated(t *testing.T, net *testnet.Net, size int) {
	t.Helper()
	path, content := filepath.Join(t.TempDir(), "file"), make([]byte, size)
	_, _ = rand.Read(content) // never fails
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	added, err := net.Node(0).Add(t.Context(), path, nil)
	if err != nil || added.Copies < 3 {
		t.Fatalf("added with %d copies, %v", added.Copies, err)
	}
	t.Logf("added after %s", time.Since(began))
}

// TestLatencyIncrease checks that connections established on a LAN still use the full bandwidth
// after the latency grows. It runs in virtual time.
func TestLatencyIncrease(t *testing.T) {
	t.Parallel()
	const nodes, trip = 3, 200 * time.Millisecond
	simulate(t, testnet.Config{Nodes: nodes, Brisk: true}, func(t *testing.T, net *testnet.Net) {
		for i := range nodes {
			net.SlowLink(i, (i+1)%nodes, testnet.Link{Latency: trip / 2, Bandwidth: 50 << 20})
		}
		time.Sleep(65 * time.Second) // the muxer measures its round trip once a minute
		began := time.Now()
		addReplicated(t, net, 24<<20)
		if trips := time.Since(began) / trip; trips > 50 {
			t.Errorf("copying 24 MiB took %d round trips", trips)
		}
	})
}

// checkBalanced checks that a job of equal tasks is spread evenly over the nodes.
func checkBalanced(t *testing.T, net *testnet.Net, tasks int) {
	t.Helper()
	path, want, split := numbers(t, tasks)
	began := time.Now()
	job, err := net.Node(1).Submit(t.Context(), node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil)
	if err != nil {
		t.Fatal(err)
	}
	st, err := net.Node(2).Wait(t.Context(), job, nil)
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	if _, err := net.Node(3).Result(t.Context(), job, &got); err != nil || got.String() != want {
		t.Errorf("the result has %d bytes, want %d; %v", got.Len(), len(want), err)
	}
	t.Logf("%d tasks after %s: %v", tasks, time.Since(began), st.Workers)
	for id, n := range st.Workers {
		if n > 2*tasks/len(net.Alive()) {
			t.Errorf("%s ran %d of %d tasks", id, n, tasks)
		}
	}
}
