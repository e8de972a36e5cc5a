package client

import (
	"errors"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// The members of a clustertest.Mesh announce no level, as those of 0.6.0.
func TestChoiceIsRefusedWhileAMemberWouldIgnoreIt(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		known := numbered(0, 1, 1, protocol.StateFinal, "")
		clients, mesh := startClients(t, nil, known, nil)
		successes := []protocol.Success{
			{Node: mesh.ID(0), Root: jobtest.JobID(1), Output: 2},
			{Node: mesh.ID(1), Root: jobtest.JobID(2), Output: 3},
		}
		known[0].Submitter = mesh.ID(0)
		known[0].SetContest(protocol.Contest{Successes: successes})

		err := clients[0].Choose(t.Context(), known[0].Job, successes[1].Root)
		if !errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), "a member of 0.6.0") {
			t.Errorf("the choice has the error %v", err)
		}
	})
}

// TestConflictStaysOnceShown has two coordinators that have just met, and each still knows only its own success.
func TestConflictStaysOnceShown(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		sides := []fakeLocal{numbered(0, 1, 1, protocol.StateFinal, ""), numbered(0, 1, 1, protocol.StateFinal, "")}
		clients, mesh := startClients(t, nil, sides...)
		for i, side := range sides {
			side[0].Stewards = []peer.ID{mesh.ID(i), mesh.ID(1 - i)}
			side[0].Root = jobtest.JobID(1 + i)
			side[0].Output = protocol.Fingerprint(2 + i)
		}

		job := jobtest.JobID(0)
		if st, err := clients[0].Status(t.Context(), job); err != nil || st.Cause != protocol.CauseConflict {
			t.Fatalf("the status is %+v, %v", st, err)
		}
		mesh.Kill(1)
		if st, err := clients[0].Wait(t.Context(), job, nil); err != nil || st.Cause != protocol.CauseConflict {
			t.Errorf("the wait ends with %+v, %v", st, err)
		}
	})
}
