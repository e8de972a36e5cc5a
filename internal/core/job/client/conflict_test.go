package client

import (
	"errors"
	"strings"
	"testing"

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
