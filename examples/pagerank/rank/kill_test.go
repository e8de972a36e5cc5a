//go:build e2e

package rank

import (
	"sync"
	"testing"

	"github.com/meshnode/meshnode/examples/nodes/nodestest"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// TestNodeFailures kills the submitter and another node partway through the iterations, and checks
// that the job continues and computes the correct ranks.
func TestNodeFailures(t *testing.T) {
	t.Parallel()
	const submitter, other, reader = 2, 5, 0
	path, content := links(t, 2000)
	net := nodestest.Start(t, 8)
	result, err := Pages.Submit(t.Context(), net.Node(submitter), Args{path, 10, 4})
	if err != nil {
		t.Fatal(err)
	}
	var middle sync.Once
	st, err := net.Node(reader).Wait(t.Context(), result.Job, func(st node.JobStatus) {
		if st.Done >= st.Total/3 && !st.State.Ended() {
			middle.Do(func() {
				t.Logf("killing two nodes at %d of %d tasks", st.Done, st.Total)
				net.Kill(submitter)
				net.Kill(other)
			})
		}
	})
	if err != nil || st.State == protocol.StateFailed {
		t.Fatalf("the job ended %s: %s, %v", st.State, st.Error, err)
	}
	if alive := len(net.Alive()); alive != 6 {
		t.Fatalf("%d nodes are alive: the job ended before any was killed", alive)
	}
	ranks, err := Pages.Attach(net.Node(reader), result.Job).Collect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	check(t, ranks, content, 10)
	t.Logf("%d runs of %d tasks", st.Executions, st.Total)
}
