package client

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// One node knows that the newest jobs were removed, and the other does not.
func TestRemovedJobsAreHidden(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		const jobs, removed = 12, 7
		stale := numbered(0, jobs, 1, protocol.StateFinal, "")
		current := slices.Clone(stale)
		for i := range removed {
			current[i].Removal = &protocol.Signed{Body: []byte("removed")}
		}
		clients, _ := startClients(t, nil, stale, current)
		for limit := range jobs + 2 {
			want := jobs - removed
			if limit > 0 {
				want = min(want, limit)
			}
			list, err := clients[0].List(t.Context(), jobquery.Query{Limit: limit})
			older := list.Older
			if err != nil || len(list.Jobs) != want || list.Jobs[0].Job != stale[removed].Job || older != jobs-removed-want {
				t.Errorf("limit %d: got %d jobs and %d older ones, %v", limit, len(list.Jobs), older, err)
			}
		}
		if _, hidden, err := clients[0].ListWithRemoved(t.Context(), jobquery.Query{}); err != nil || len(hidden) != removed {
			t.Errorf("got %d removed jobs, %v; want %d", len(hidden), err, removed)
		}
		if _, err := clients[0].State(t.Context(), stale[0].Job); !errors.Is(err, api.ErrUnknownJob) {
			t.Errorf("the state of a removed job: %v", err)
		}
		if st, err := clients[0].Lookup(t.Context(), stale[0].Job); err != nil || st.State != protocol.StateFinal {
			t.Errorf("a removed job is %s, %v; want it to stay final", st.State, err)
		}
	})
}

func TestOnlySubmitterOrAdminRemoves(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		clients, mesh := startClients(t, nil, numbered(0, 1, 1, protocol.StateFinal, ""))
		mesh.SetRoles(0, protocol.RoleSubmit, protocol.RoleStore)
		if _, err := clients[0].Remove(t.Context(), jobtest.JobID(0)); !errors.Is(err, api.ErrNotSubmitter) {
			t.Errorf("got %v, want %v", err, api.ErrNotSubmitter)
		}
	})
}

func TestUnknownJobNamesOfflineNodes(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		clients, mesh := startClients(t, nil, nil, numbered(0, 1, 1, protocol.StateFinal, ""))
		if _, err := clients[0].State(t.Context(), jobtest.JobID(1)); !errors.Is(err, api.ErrUnknownJob) || strings.Contains(err.Error(), "offline") {
			t.Errorf("with all nodes online: %v", err)
		}
		holder := mesh.Member(1).Cluster.Name()
		mesh.Kill(1)
		_, err := clients[0].State(t.Context(), jobtest.JobID(0))
		if !errors.Is(err, api.ErrUnknownJob) || !strings.Contains(err.Error(), "offline nodes may have it ("+holder+")") {
			t.Errorf("with the job's holder offline: %v", err)
		}
	})
}
