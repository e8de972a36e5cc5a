package client

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// countingLocal counts the states that a node reads for lists.
type countingLocal struct {
	fakeLocal
	read *atomic.Int64
}

func (l countingLocal) List(ctx context.Context, q *protocol.JobList) ([]protocol.JobState, int) {
	page, more := l.fakeLocal.List(ctx, q)
	l.read.Add(int64(len(page)))
	return page, more
}

// answer returns a node's page.
func (l fakeLocal) answer(q protocol.JobList) *protocol.JobsAnswer {
	page, more := l.List(context.Background(), &q)
	return &protocol.JobsAnswer{Jobs: page, More: more, Filtered: true}
}

// staleAndCurrent returns the jobs of two nodes. The first has missed the ends of all but the 3 oldest jobs.
func staleAndCurrent() (stale, current fakeLocal) {
	return numbered(0, 1200, 1, protocol.StateRunning, ""), numbered(3, 1300, 1, protocol.StateFailed, "")
}

func TestFiltersApplyToMergedViews(t *testing.T) {
	stale, current := staleAndCurrent()
	for _, c := range []struct {
		query        api.JobQuery
		count, first int
	}{
		{api.JobQuery{States: []string{"running"}, Limit: 5}, 3, 2},
		{api.JobQuery{States: []string{"failed"}}, 1297, 1299},
		{api.JobQuery{Since: time.Unix(1000+1290, 0), Limit: 20}, 10 + 3, 1299},
	} {
		q, err := jobquery.Parse(c.query)
		jobtest.Must(t, err)
		ask := func(q protocol.JobList) ([]*protocol.JobsAnswer, gaps) {
			return []*protocol.JobsAnswer{stale.answer(q), current.answer(q)}, gaps{}
		}
		s := &scan{query: q, sources: []*jobSource{{ask: ask}}}
		if !s.run() || s.total() != c.count || s.found.sorted()[0].Job != jobtest.JobID(c.first) {
			t.Errorf("%+v: got %d jobs, want %d", c.query, s.total(), c.count)
		}
	}
}

func TestAnotherRegionCorrectsAStaleView(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		stale, current := staleAndCurrent()
		clients, _ := startClients(t, func(i int) string { return fmt.Sprint("r", i) }, stale, current)
		for i, c := range clients {
			list, err := c.List(t.Context(), jobquery.Query{Limit: 1, AllOpen: true})
			if err != nil || len(list.Jobs) != 1+3 {
				t.Errorf("node %d: got %d jobs, %v", i, len(list.Jobs), err)
			}
		}
	})
}

func TestJobThatEndsBetweenPagesHidesNoOther(t *testing.T) {
	jobs := numbered(0, protocol.MaxJobsListed+2, 1, protocol.StateRunning, "")
	ask := func(q protocol.JobList) ([]*protocol.JobsAnswer, gaps) {
		a := jobs.answer(q)
		jobs[0].State = protocol.StateFinal
		return []*protocol.JobsAnswer{a}, gaps{}
	}
	s := &scan{query: jobquery.Query{Filter: protocol.JobFilter{Phases: protocol.PhaseOpen}}, sources: []*jobSource{{ask: ask}}}
	if !s.run() || s.live != len(jobs)-1 || s.found[jobs[0].Job] != nil {
		t.Errorf("got %d of %d open jobs", s.live, len(jobs)-1)
	}
}

func TestEndlessListIsCut(t *testing.T) {
	jobs := numbered(0, 3, 1, protocol.StateRunning, "")
	ask := func(q protocol.JobList) ([]*protocol.JobsAnswer, gaps) {
		return []*protocol.JobsAnswer{jobs.answer(q), {Jobs: jobs[:1], More: 1}}, gaps{silent: 1}
	}
	s := &scan{sources: []*jobSource{{ask: ask}}}
	if complete := s.run(); complete || s.live != len(jobs) || s.sources[0].missed.silent != 1 {
		t.Errorf("got %d jobs and %d silent nodes; complete: %v", s.live, s.sources[0].missed.silent, complete)
	}
}
