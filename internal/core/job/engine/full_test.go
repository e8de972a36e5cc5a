package engine

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// submitUntilRefused returns the calls that the node has accepted, and the error for the next one.
func (n *testNode) submitUntilRefused(t *testing.T, limit int) (accepted []protocol.CID, refusal error) {
	t.Helper()
	steps := []api.ProgramSpec{{Kind: protocol.Func, Func: "nothing@1"}}
	spec := api.JobSpec{Stages: []api.StageSpec{{Name: "call", Kind: protocol.MapStage, Tasks: 1, Steps: steps}}}
	for range limit + 1 {
		began := time.Now()
		job, err := n.submit.Submit(t.Context(), spec, nil)
		if err != nil {
			if took := time.Since(began); job.Defined() || took >= time.Second {
				t.Errorf("the refusal took %v, and named the job %q", took, job)
			}
			return accepted, err
		}
		accepted = append(accepted, job)
		time.Sleep(time.Millisecond)
	}
	t.Fatalf("the node has accepted more than %d calls", limit)
	return nil, nil
}

func TestJobBeyondLimitIsRefused(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		tm := startMeshWithWindow(t, 1, 2)
		tm.maxOpen = 10
		n := tm.nodes[0].restart(t)
		tm.setPaused(t, true)
		jobs, err := n.submitUntilRefused(t, tm.maxOpen)
		if len(jobs) != tm.maxOpen || !strings.Contains(err.Error(), "already has 10 open jobs") {
			t.Fatalf("after %d calls: %v", len(jobs), err)
		}

		tm.setPaused(t, false)
		n.awaitFinal(t, jobs)
		n.awaitFinal(t, n.submitCalls(t, "nothing@1", 1))
	})
}

func TestAcceptedJobsKeepRoomToFinish(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		const fit = 2 * minWindow
		tm := startMeshWithWindow(t, 1, 2)
		n := tm.nodes[0]
		n.Store.SetQuota(fit * bytesPerJob)
		tm.setPaused(t, true)
		jobs, err := n.submitUntilRefused(t, fit)
		if len(jobs) <= minWindow || !strings.Contains(err.Error(), "needs its free space") {
			t.Fatalf("after %d calls: %v", len(jobs), err)
		}

		tm.setPaused(t, false)
		n.awaitFinal(t, jobs)
	})
}

func TestFullNodeStopsVouching(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		tm := startMeshWithWindow(t, 2, 1)
		tm.setPaused(t, true)
		leader, follower := tm.nodes[0], tm.nodes[1]
		leader.submitCalls(t, "nothing@1", 30)
		for _, quota := range []int64{0, 1, 0} {
			leader.Store.SetQuota(quota)
			time.Sleep(5 * time.Second)
			var silence time.Duration
			follower.inLoop(t, func(now time.Time, l *loop) { silence = now.Sub(l.parking.LastVouched(leader.id)) })
			if vouches := silence < protocol.RankWait; vouches != (quota == 0) {
				t.Errorf("with a quota of %d, the leader last vouched %v ago", quota, silence)
			}
		}
	})
}

// The full node leads a third of the jobs, and cannot store the results that are inlined in their receipts.
func TestBacklogEndsBesideFullCoordinator(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		tm := startMeshWithWindow(t, 3, 4)
		tm.setPaused(t, true)
		jobs := tm.nodes[0].submitCalls(t, "word@1", 24)
		time.Sleep(5 * time.Second)
		full := tm.nodes[2]
		full.Store.SetQuota(1)
		tm.setPaused(t, false)
		tm.nodes[0].awaitFinal(t, jobs)
		isRepeated := func(job protocol.CID) bool { return tm.nodes[0].State(t.Context(), job).Executions > 2 }
		if slices.ContainsFunc(jobs, isRepeated) {
			t.Error("a call has run twice")
		}

		full.Store.SetQuota(0)
		full.awaitFinal(t, jobs)
		lacksResult := func(job protocol.CID) bool {
			_, err := full.Store.Size(t.Context(), full.State(t.Context(), job).Root)
			return err != nil
		}
		await(t, "the node to store the results", func() bool { return !slices.ContainsFunc(jobs, lacksResult) })
	})
}
