//go:build e2e

package testnet_test

import (
	"bytes"
	"testing"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// TestSimulatedRegions runs a job that is too large for its own region, in virtual time. Other
// regions help, and every region can read the result.
func TestSimulatedRegions(t *testing.T) {
	t.Parallel()
	const nodes, regions, tasks = 24, 4, 90
	simulate(t, testnet.Config{Nodes: nodes, Regions: regions, Funcs: map[string]node.Func{"slow": slowCopy}}, func(t *testing.T, net *testnet.Net) {
		path, want, split := numbers(t, tasks)
		job, err := net.Node(1).Submit(t.Context(), node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil)
		if err != nil {
			t.Fatal(err)
		}
		st, err := net.Node(2).Wait(t.Context(), job, nil)
		if err != nil || st.Region != net.Region(1) {
			t.Fatalf("the job ended %+v, %v", st, err)
		}
		helped := map[string]int{}
		for id, done := range st.Workers {
			helped[net.Region(net.Index(id))] += done
		}
		if len(helped) < 3 {
			t.Errorf("%d tasks with %d nodes per region were distributed as %v", tasks, nodes/regions, helped)
		}
		for i := range regions {
			var got bytes.Buffer
			if _, err := net.Node(i).Result(t.Context(), job, &got); err != nil || got.String() != want {
				t.Fatalf("the result has %d bytes at node %d, want %d; %v", got.Len(), i, len(want), err)
			}
		}
	})
}
