//go:build e2e

package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// The leader stays in the view, so only its silence shows that it is gone.
func TestParkedJobsOfSilentLeaderAreTakenOver(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		tm := startMeshWithWindow(t, 3, 1)
		tm.setPaused(t, true)
		jobs := tm.nodes[0].submitCalls(t, "nothing@1", 20)
		time.Sleep(5 * time.Second)
		tm.setPaused(t, false)
		resume := make(chan struct{})
		defer close(resume)
		tm.nodes[2].loop.Post(t.Context(), func(time.Time) { <-resume })

		isUnfinished := func(job protocol.CID) bool { return !tm.nodes[0].State(t.Context(), job).Root.Defined() }
		time.Sleep(3 * time.Minute) // each job keeps its seat for seconds, while it awaits the third copy of its result
		if slices.ContainsFunc(jobs, isUnfinished) {
			t.Error("some jobs have no result")
		}
	})
}
