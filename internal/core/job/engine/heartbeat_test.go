package engine

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// With more claims than fit, a heartbeat is still valid and includes every running task.
func TestHeartbeatStaysWithinLimits(t *testing.T) {
	jobs := []protocol.CID{jobtest.JobID(0), jobtest.JobID(1)}
	tasks := make([]protocol.Key, protocol.MaxClaims)
	for i := range tasks {
		tasks[i] = protocol.Key{Index: i}
	}
	h := pingRound{}.to("peer")
	for _, job := range jobs {
		h.addClaim(protocol.Claim{Job: job, Tasks: tasks[:10:10], Running: 10})
	}
	for _, job := range jobs {
		h.addClaim(protocol.Claim{Job: job, Tasks: tasks[10:]})
	}
	for range protocol.MaxInputs + 1 {
		h.addJob(jobs[0])
	}
	m, err := protocol.DecodeMessage(protocol.EncodeMessage(&h.Ping))
	must(t, err)
	claims := m.(*protocol.Ping).Claims
	if len(claims) != 2 || claims[0].Running != 10 || claims[1].Running != 10 || len(claims[0].Tasks)+len(claims[1].Tasks) != protocol.MaxClaims-2 {
		t.Errorf("got %d claims, want 2 with 10 running tasks each that fill the heartbeat", len(claims))
	}
}

// If two coordinators share more jobs than fit in a heartbeat, a few rounds name all of them.
func TestHeartbeatsRotateThroughJobs(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job, named := n.hangingJob(t), map[protocol.CID]bool{}
		const rounds = maxJobs/protocol.MaxInputs + 1
		n.inLoop(t, func(now time.Time, l *loop) {
			l.fill(now, job)
			fellow := scheduler.Node{ID: "fellow"}
			for _, j := range l.jobs {
				j.coordinator.SetNodes(now, append([]scheduler.Node{fellow}, l.members.nodes...))
			}
			for range rounds {
				out := pingRound{}
				l.heartbeater.addCoordinated(now, out)
				for _, job := range out.to(fellow.ID).Jobs {
					named[job] = true
				}
			}
		})
		if len(named) != maxJobs {
			t.Errorf("%d rounds named %d of %d jobs", rounds, len(named), maxJobs)
		}
	})
}

// A node that has stopped its only task has nothing else to report, but its coordinator must learn of that.
func TestCanceledTaskLosesItsClaimAtOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		job := n.hangingJob(t)
		canceled := time.Now()
		must(t, n.jobs.Withdraw(t.Context(), job, protocol.Key{}))
		await(t, "the job to end", func() bool { return n.State(t.Context(), job).State.Ended() })

		if took := time.Since(canceled); took >= protocol.ClaimTTL-protocol.PingEvery { // in virtual time
			t.Errorf("the job has ended after %v, when the claim expired", took)
		}
	})
}

func TestSuspendedNodeDoesNotCoordinateAtOnce(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		nodes := startMesh(t, 2).nodes
		job := nodes[0].hangingJob(t)
		for _, n := range nodes {
			before, after, acting := pingRound{}, pingRound{}, false
			n.inLoop(t, func(now time.Time, l *loop) {
				l.heartbeater.addCoordinated(now, before)
				l.stepped = l.stepped.Add(-suspendedAfter)
				l.heartbeater.addCoordinated(l.now(), after)
				acting = l.jobs[job].coordinator.Acting()
			})
			if len(before) != 1 || len(after) != 0 || acting {
				t.Errorf("%d heartbeats before the suspend and %d after it, acting=%v; want 1, 0 and false", len(before), len(after), acting)
			}
		}
	})
}
