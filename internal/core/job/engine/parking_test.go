package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// submitCalls submits jobs of one task without input, as durable calls are.
func (n *testNode) submitCalls(t *testing.T, function string, count int) (jobs []protocol.CID) {
	t.Helper()
	for range count {
		steps := []api.ProgramSpec{{Kind: protocol.Func, Func: function}}
		job, err := n.submit.Submit(t.Context(), api.JobSpec{Stages: []api.StageSpec{{Name: "call", Kind: protocol.MapStage, Tasks: 1, Steps: steps}}}, nil)
		must(t, err)
		jobs = append(jobs, job)
		time.Sleep(time.Millisecond) // so that the next one is newer
	}
	return jobs
}

func (tm *testMesh) setPaused(t *testing.T, paused bool) {
	t.Helper()
	for _, n := range tm.nodes {
		if n.Group.Err() == nil {
			must(t, n.SetPaused(t.Context(), paused))
		}
	}
}

func (n *testNode) awaitFinal(t *testing.T, jobs []protocol.CID) {
	t.Helper()
	isOpen := func(job protocol.CID) bool {
		s := n.Summary(t.Context(), job)
		return s == nil || s.End != protocol.Final
	}
	await(t, "all jobs to be final", func() bool { return !slices.ContainsFunc(jobs, isOpen) })
}

func (n *testNode) tracked() (groups int) {
	for range n.repair.groups.Range {
		groups++
	}
	return groups
}

func TestOnlyWindowsAreLoaded(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		const window, calls = 2, 60
		tm := startMeshWithWindow(t, 3, window)
		tm.setPaused(t, true)
		jobs := tm.nodes[0].submitCalls(t, "nothing@1", calls)
		time.Sleep(time.Minute)
		for i, n := range tm.nodes {
			page, more := n.List(t.Context(), &protocol.JobList{Limit: 10})
			if len(page)+more != calls || page[0].Job != jobs[calls-1] || page[0].State != protocol.StatePending {
				t.Errorf("node %d lists %d jobs and %d more, beginning with %+v", i, len(page), more, page[0])
			}
			if loaded := n.loaded(t); loaded > 3*window || n.tracked() > 3*window {
				t.Errorf("node %d has %d jobs in memory, and repair %d", i, loaded, n.tracked())
			}
		}
		if st, err := tm.nodes[0].jobs.Status(t.Context(), jobs[calls-1]); err != nil || st.Waiting == "" {
			t.Errorf("the last job does not say why it waits: %+v, %v", st, err)
		}

		tm.setPaused(t, false)
		for i, n := range tm.nodes {
			n.awaitFinal(t, jobs)
			isRepeated := func(job protocol.CID) bool { return n.State(t.Context(), job).Executions > 2 }
			if slices.ContainsFunc(jobs, isRepeated) || n.tracked() > 0 {
				t.Errorf("a call has run twice, or repair has %d jobs on node %d", n.tracked(), i)
			}
		}
	})
}

// The node finds the jobs on its disk as they were, and leads a third of them.
func TestJobThatWasCanceledDuringAnAbsenceNeverStarts(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		tm := startMeshWithWindow(t, 3, 1)
		tm.setPaused(t, true)
		jobs := tm.nodes[0].submitCalls(t, "nothing@1", 30)
		time.Sleep(5 * time.Second)
		tm.Kill(2)
		for _, job := range jobs[:20] {
			must(t, tm.nodes[0].jobs.Cancel(t.Context(), job))
		}
		time.Sleep(2 * resendFor)

		returned := tm.nodes[2].restart(t)
		returned.awaitFinal(t, jobs[20:])
		time.Sleep(time.Minute)
		for _, job := range jobs[:20] {
			if st := returned.State(t.Context(), job); st.State != protocol.StateCancelled || st.Executions > 0 {
				t.Errorf("a canceled job is %s after %d runs", st.State, st.Executions)
			}
		}
	})
}

func TestNewHolderGetsWaitingEndedAndRemovedJobs(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		tm := startMeshWithWindow(t, 3, 1)
		tm.Kill(2)
		first := tm.nodes[0]
		ended := first.submitCalls(t, "nothing@1", 10)
		first.awaitFinal(t, ended)
		_, err := first.jobs.Remove(t.Context(), ended[0])
		must(t, err)
		tm.setPaused(t, true)
		waiting := first.submitCalls(t, "nothing@1", 20)
		time.Sleep(2 * resendFor)
		if short := first.Shortage().Results + tm.nodes[1].Shortage().Results; short != len(ended)-1 {
			t.Errorf("%d results lack a copy, want %d", short, len(ended)-1)
		}

		last := tm.nodes[2].restart(t)
		tm.setPaused(t, true)
		time.Sleep(5 * time.Second)
		if short := first.Shortage(); short.Results > 0 {
			t.Errorf("got the shortage %+v after the node has joined", short)
		}
		tm.Kill(0)
		tm.Kill(1)
		tm.setPaused(t, false)
		last.awaitFinal(t, slices.Concat(ended[1:], waiting))
		if !last.Summary(t.Context(), ended[0]).Removed() {
			t.Error("the removed job has returned")
		}
	})
}

func TestRestartLoadsNoParkedJob(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		n := startMeshWithWindow(t, 1, 2).nodes[0]
		jobs := n.submitCalls(t, "hang@1", 20)
		time.Sleep(time.Second)
		n = n.restart(t)
		time.Sleep(time.Second)
		running := slices.IndexFunc(jobs, func(job protocol.CID) bool { return n.State(t.Context(), job).Running > 0 })
		if loaded := n.loaded(t); loaded > 4 || running < 0 || running >= 2 {
			t.Errorf("%d jobs are loaded, and number %d runs; want one of the first window", loaded, running)
		}

		n.sweeper.expire(t.Context(), time.Now().Add(protocol.RunFor+protocol.KeepFor+time.Hour))
		if _, total := n.List(t.Context(), &protocol.JobList{}); total > 0 || n.State(t.Context(), jobs[19]) != nil {
			t.Errorf("%d jobs remain after their expiry", total)
		}
	})
}
