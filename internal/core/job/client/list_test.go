package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/catalog"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// fakeLocal is the jobs that one node knows, newest first.
type fakeLocal []protocol.JobState

func (fakeLocal) AwaitResumed(context.Context) error                                { return nil }
func (fakeLocal) AwaitMilestone(context.Context, protocol.CID, bool, time.Duration) {}
func (fakeLocal) Home(protocol.CID) (string, bool)                                  { return "", false }
func (fakeLocal) Stalled(context.Context) []protocol.JobState                       { return nil }

func (fakeLocal) Compare(context.Context, peer.ID, []protocol.JobVersion) (*protocol.Comparison, error) {
	return nil, nil
}

func (l fakeLocal) State(_ context.Context, job protocol.CID) *protocol.JobState {
	if i := slices.IndexFunc(l, func(s protocol.JobState) bool { return s.Job == job }); i >= 0 {
		return new(l[i])
	}
	return nil
}

func (l fakeLocal) List(_ context.Context, q *protocol.JobList) (page []protocol.JobState, more int) {
	var all []protocol.JobBrief
	index := map[protocol.CID]int{}
	for i := range l {
		all = append(all, l[i].Brief())
		index[l[i].Job] = i
	}
	selected, more := catalog.PageOf(all, q)
	for _, b := range selected {
		page = append(page, l[index[b.Job]])
	}
	return page, more
}

// numbered returns the jobs from, from+step and so on below end. Higher numbers are newer.
func numbered(from, end, step int, state protocol.State, why string) (jobs fakeLocal) {
	for i := from; i < end; i += step {
		jobs = append(jobs, protocol.JobState{Job: jobtest.JobID(i), State: state, Error: why, Started: time.Unix(int64(1000+i), 0)})
	}
	slices.Reverse(jobs)
	return jobs
}

// startClients starts a member for each set of jobs.
func startClients(t *testing.T, region func(int) string, locals ...fakeLocal) (clients []*Client, mesh *clustertest.Mesh) {
	mesh = clustertest.New(t, clustertest.Config{Members: len(locals), Region: region, Setup: func(m *clustertest.Member) {
		store, _ := jobtest.Storage(t, m)
		clients = append(clients, New(Config{Cluster: m.Cluster, Store: store, Local: locals[m.Index], Group: m.Group, Logger: m.Logger}))
	}})
	return clients, mesh
}

func TestListPageFitsInOneMessage(t *testing.T) {
	const jobs = protocol.MaxJobsListed
	c := &lister{local: numbered(0, jobs, 1, protocol.StateFailed, strings.Repeat("x", protocol.MaxText))}
	a, err := c.serveList(t.Context(), "", &protocol.JobList{})
	jobtest.Must(t, err)
	if size := len(protocol.Encode(a)); size > protocol.MaxMessage {
		t.Errorf("the response has %d bytes; the limit is %d", size, protocol.MaxMessage)
	}
	if len(a.Jobs) < 50 || a.Jobs[0].Job != jobtest.JobID(jobs-1) {
		t.Fatalf("got %d jobs, want at least 50, newest first", len(a.Jobs))
	}
	if len(a.Jobs)+a.More != jobs {
		t.Errorf("got %d jobs and %d more, want %d in all", len(a.Jobs), a.More, jobs)
	}
}

// Across several pages, no job is missing or out of order, and the better informed node wins.
func TestListReturnsAllJobs(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		const jobs = 2000
		clients, _ := startClients(t, nil, numbered(0, jobs, 1, protocol.StatePending, ""), numbered(0, jobs/2, 1, protocol.StateFailed, ""))
		found, err := clients[0].List(t.Context(), jobquery.Query{Limit: 0})
		list, older := found.Jobs, found.Older
		if err != nil || len(list) != jobs || older != 0 {
			t.Fatalf("got %d jobs and %d older ones, %v", len(list), older, err)
		}
		for at, st := range list {
			if i := jobs - 1 - at; st.Job != jobtest.JobID(i) || (st.State == protocol.StateFailed) != (i < jobs/2) {
				t.Fatalf("entry %d is %s, %s", at, st.Job, st.State)
			}
		}
	})
}

func TestListWithLimitReturnsNewestJobs(t *testing.T) {
	const jobs = 1400
	final := func(from, end, step int) fakeLocal { return numbered(from, end, step, protocol.StateFinal, "") }
	for name, c := range map[string]struct {
		region func(int) string
		locals []fakeLocal
	}{
		"interleaved":                  {nil, []fakeLocal{final(0, jobs, 2), final(1, jobs, 2)}},
		"the other node has the newer": {nil, []fakeLocal{final(0, jobs-5, 1), final(jobs-5, jobs, 1)}},
		"two regions": {func(i int) string { return []string{"a", "b", "b"}[i] },
			[]fakeLocal{final(0, jobs, 7), final(0, jobs, 2), final(1, jobs, 2)}},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) {
				clients, _ := startClients(t, c.region, c.locals...)
				for _, limit := range []int{1, 20, protocol.MaxJobsListed + 1, jobs - 1, jobs, jobs + 1} {
					found, err := clients[0].List(t.Context(), jobquery.Query{Limit: limit})
					list, older := found.Jobs, found.Older
					if err != nil || len(list) != min(limit, jobs) {
						t.Fatalf("limit %d: got %d jobs, %v", limit, len(list), err)
					}
					if left := jobs - len(list); older > left || (older > 0) != (left > 0) {
						t.Errorf("limit %d: reported %d older jobs, and there are %d", limit, older, left)
					}
					for at, st := range list {
						if st.Job != jobtest.JobID(jobs-1-at) {
							t.Fatalf("limit %d: entry %d is wrong", limit, at)
						}
					}
				}
				if _, err := jobquery.Parse(api.JobQuery{Limit: -1}); !errors.Is(err, api.ErrInput) {
					t.Errorf("a negative limit: got %v", err)
				}
			})
		})
	}
}

func TestStatusFindsJobOnAnyNode(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		region := func(i int) string { return []string{"a", "a", "b"}[i] }
		clients, mesh := startClients(t, region, nil, numbered(1, 2, 1, protocol.StateRunning, ""), numbered(2, 3, 1, protocol.StateFinal, ""))
		for number, want := range map[int]protocol.State{1: protocol.StateRunning, 2: protocol.StateFinal} {
			if st, err := clients[0].Status(t.Context(), jobtest.JobID(number)); err != nil || st.State != want {
				t.Errorf("job %d: got %q, %v; want %q", number, st.State, err, want)
			}
		}
		if _, err := clients[0].Status(t.Context(), jobtest.JobID(3)); !errors.Is(err, api.ErrUnknownJob) || IsInconclusive(err) {
			t.Errorf("an unknown job: got %v", err)
		}
		mesh.Net.Hang(1)
		defer mesh.Net.Resume(1)
		if _, err := clients[0].Status(t.Context(), jobtest.JobID(1)); !IsInconclusive(err) {
			t.Errorf("a job on a node that hangs: got %v", err)
		}
	})
}
