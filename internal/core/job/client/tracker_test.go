package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// TestWaitEndsOnlyIfJobIsForgotten waits on node 0 for a job that only node 1 knows. Node 2 is always offline.
func TestWaitEndsOnlyIfJobIsForgotten(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*clustertest.Mesh, *protocol.JobState)
		want   error
		cutOff bool
	}{
		"its coordinator is offline": {func(m *clustertest.Mesh, _ *protocol.JobState) { m.Kill(1) }, context.DeadlineExceeded, true},
		"its coordinator forgets it": {func(_ *clustertest.Mesh, s *protocol.JobState) { s.Job = jobtest.JobID(9) }, api.ErrUnknownJob, false},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) {
				jobs := numbered(0, 1, 1, protocol.StateRunning, "")
				clients, mesh := startClients(t, nil, nil, jobs, nil)
				jobs[0].Stewards = []peer.ID{mesh.Member(1).Cluster.ID()}
				mesh.Kill(2)

				ctx, cancel := context.WithTimeout(t.Context(), 4*forgottenAfter)
				defer cancel()
				changed, cutOff := false, false
				_, err := clients[0].Wait(ctx, jobtest.JobID(0), func(st api.JobStatus) {
					cutOff = st.Cause == protocol.CauseCutOff
					if !changed {
						changed = true
						c.change(mesh, &jobs[0])
					}
				})
				if !errors.Is(err, c.want) || cutOff != c.cutOff {
					t.Errorf("got %v, and a report of an outage: %t", err, cutOff)
				}
			})
		})
	}
}

// TestWaitCountsEveryTask waits on a coordinator that has learned of the job's result before some of its receipts.
func TestWaitCountsEveryTask(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		lagging, whole := numbered(0, 1, 1, protocol.StateFinal, ""), numbered(0, 1, 1, protocol.StateFinal, "")
		clients, mesh := startClients(t, nil, lagging, whole)
		whole[0].Stewards = []peer.ID{mesh.Member(1).Cluster.ID(), mesh.Member(0).Cluster.ID()}
		whole[0].Total, whole[0].Done = 10, 10
		lagging[0] = whole[0]
		lagging[0].Done = 7

		if st, err := clients[0].Wait(t.Context(), jobtest.JobID(0), nil); err != nil || st.Done != st.Total {
			t.Errorf("got %d of %d tasks, %v", st.Done, st.Total, err)
		}
	})
}

func TestWaitForMistakenJobFailsAtOnce(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		clients, mesh := startClients(t, nil, nil, nil)
		mesh.Kill(1)
		began := time.Now()
		if _, err := clients[0].Wait(t.Context(), jobtest.JobID(0), nil); !errors.Is(err, api.ErrUnknownJob) || time.Since(began) >= forgottenAfter {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}
