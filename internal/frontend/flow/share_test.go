//go:build e2e

package flow_test

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
	"github.com/meshnode/meshnode/internal/frontend/flow"
	"github.com/meshnode/meshnode/testnet"
)

// TestSortReportsBytesRead checks that each record is counted once when it is partitioned and once
// when it is merged, and that these counts are not program counters.
func TestSortReportsBytesRead(t *testing.T) {
	const size = 100 * 20_000
	data, path := make([]byte, size), filepath.Join(t.TempDir(), "records")
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	stages, err := flow.SortFixed(flow.Sorting{Name: "sort", Source: api.StageSpec{Inputs: []string{path}}, Partitions: 1},
		sortkey.Fixed{Size: 100, Length: 10})
	if err != nil {
		t.Fatal(err)
	}
	testnet.Simulate(t, testnet.Config{Nodes: 3}, func(t *testing.T, net *testnet.Net) {
		ctx, n := t.Context(), net.Node(0)
		job, err := n.Submit(ctx, api.JobSpec{Stages: stages, Split: size / 8}, nil)
		if err == nil {
			_, err = n.Wait(ctx, job, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		e, err := net.Node(1).Explain(ctx, job, nil)
		read := int64(0)
		for _, w := range e.Workers {
			read += w.Read
		}
		const framed = size * 115 / 100 // including the key and the lengths
		if err != nil || read < 2*size || read > size+framed {
			t.Errorf("%d bytes are read to sort %d: %+v, %v", read, size, e.Workers, err)
		}
		if counters, err := n.Counters(ctx, job); err != nil || len(counters) > 0 {
			t.Errorf("counters %v, %v", counters, err)
		}
	})
}
