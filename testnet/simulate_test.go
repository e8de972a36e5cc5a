//go:build e2e

package testnet_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/testnet"
)

// idle is how long a simulated mesh must stay quiet. For a longer check, run meshnode testnet
// --simulate --for 1h.
const idle = 3 * time.Minute

// TestSimulatedJob runs a whole mesh in virtual time. A job survives the death of a worker, and
// during the idle period that follows, no live node may be considered dead.
func TestSimulatedJob(t *testing.T) {
	t.Parallel()
	const nodes, tasks = 20, 60
	simulate(t, testnet.Config{Nodes: nodes, Funcs: map[string]node.Func{"slow": slowCopy}}, func(t *testing.T, net *testnet.Net) {
		path, want, split := numbers(t, tasks)
		began := time.Now()
		job, err := net.Node(0).Submit(t.Context(), node.JobSpec{Map: function("slow"), Inputs: []string{path}, Split: split}, nil)
		if err != nil {
			t.Fatal(err)
		}
		killed := -1
		st, err := net.Node(0).Wait(t.Context(), job, func(st node.JobStatus) {
			if killed < 0 && st.Done >= tasks/4 {
				killed = slices.IndexFunc(net.Alive(), func(i int) bool {
					id := net.Node(i).ID()
					return i > 1 && !slices.Contains(st.Stewards, id) && st.Workers[id] > 0
				})
				net.Kill(killed)
			}
		})
		if err != nil || killed < 0 {
			t.Fatalf("the job ended %+v, %v, with node %d killed", st, err, killed)
		}
		var got bytes.Buffer
		if _, err := net.Node(1).Result(t.Context(), job, &got); err != nil || got.String() != want {
			t.Fatalf("the result has %d bytes, want %d; %v", got.Len(), len(want), err)
		}
		if d := time.Since(began); d < tasks/nodes*time.Second || d > time.Minute {
			t.Fatalf("%d tasks of a second on %d nodes took %s of virtual time", tasks, nodes, d)
		}
		_, next := net.Events(0)
		time.Sleep(idle)
		events, _ := net.Events(next)
		events = slices.DeleteFunc(events, func(e testnet.Event) bool { return e.Peer == killed })
		if len(events) > 0 {
			t.Fatalf("an idle mesh had %d events, first %s at %s", len(events), events[0], events[0].At)
		}
		if err := net.Converge(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}
