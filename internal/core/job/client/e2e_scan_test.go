//go:build e2e

package client

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

func TestCutListKeepsOpenJobs(t *testing.T) {
	jobs := slices.Concat(numbered(1, maxListed+2, 1, protocol.StateFinal, ""), numbered(0, 1, 1, protocol.StateRunning, ""))
	clustertest.Run(t, func(t *testing.T) {
		var c *Client
		clustertest.New(t, clustertest.Config{Members: 1, Setup: func(m *clustertest.Member) {
			c = New(Config{Cluster: m.Cluster, Local: jobs, Group: m.Group, Logger: m.Logger})
		}})
		list, err := c.List(t.Context(), jobquery.Query{})
		if err != nil || !list.Cut || list.Jobs[len(list.Jobs)-1].Job != jobtest.JobID(0) {
			t.Errorf("got %d jobs, %v; cut: %v", len(list.Jobs), err, list.Cut)
		}
	})
}
