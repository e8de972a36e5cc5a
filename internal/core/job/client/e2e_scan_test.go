//go:build e2e

package client

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobname"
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

func TestWorkDoesNotGrowWithEndedJobs(t *testing.T) {
	const open, ended, nodes, limit = 3, 30_000, 2, 20
	jobs := slices.Concat(numbered(open, open+ended, 1, protocol.StateFinal, ""), numbered(0, open, 1, protocol.StateRunning, ""))
	for i := range jobs {
		jobs[i].Name = "train.sh"
	}
	jobs[ended-1].Name = "oldest-ended"
	jobs[ended].Name = "still-open"
	id := jobs[ended-2].Job.String()

	clustertest.Run(t, func(t *testing.T) {
		var read atomic.Int64
		var c *Client
		clustertest.New(t, clustertest.Config{Members: nodes, Setup: func(m *clustertest.Member) {
			c = New(Config{Cluster: m.Cluster, Local: countingLocal{jobs, &read}, Group: m.Group, Logger: m.Logger})
		}})
		find := func(q jobquery.Query) api.JobList {
			list, err := c.List(t.Context(), q)
			jobtest.Must(t, err)
			if n := read.Swap(0); n > 60*nodes {
				t.Errorf("%+v: the nodes read %d states", q, n)
			}
			return list
		}

		list := find(jobquery.Query{Limit: limit, AllOpen: true})
		if len(list.Jobs) != limit+open || list.Older != ended-limit || list.Jobs[limit].Name != "still-open" {
			t.Errorf("got %d jobs and %d older ones", len(list.Jobs), list.Older)
		}
		for text, at := range map[string]int{"train.sh": 0, "oldest-ended": ended - 1, "still-open": ended, id[len(id)-8:]: ended - 2} {
			view := jobname.View{Jobs: find(jobquery.Query{Filter: jobname.Filter(text, api.UseRead)}).Jobs}
			if got, err := jobname.Resolve(view, text, api.UseRead); err != nil || got.Job != jobs[at].Job {
				t.Errorf("%s: got %+v, %v", text, got, err)
			}
		}
		namesakes := find(jobquery.Query{Filter: jobname.Filter("train.sh", api.UseEnter)}).Jobs
		if namesakes[len(namesakes)-1].Job != jobtest.JobID(0) {
			t.Error("ended jobs hide an open one of the same name")
		}
	})
}
