package client

import (
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

func wantChanges(t *testing.T, when string, r *ChangeReader, want int) {
	t.Helper()
	got := map[protocol.CID]bool{}
	jobtest.Must(t, r.Read(t.Context(), func(st protocol.JobState, _ time.Time) { got[st.Job] = true }))
	if len(got) != want {
		t.Errorf("%s: read %d jobs, want %d", when, len(got), want)
	}
}

func TestReaderGetsOnlyChanges(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		const jobs = 1200
		clients, mesh := startClients(t, nil, nil, numbered(0, jobs, 1, protocol.StateFinal, ""))
		r := clients[0].ReadChanges(mesh.ID(1), protocol.ChangeCursor{})
		wantChanges(t, "at first", r, jobs)
		wantChanges(t, "without a change", r, 0)
		for range 2 {
			clients[1].NoteEnded(jobtest.JobID(7))
			wantChanges(t, "after a change of an old job", r, 1)
		}

		for i := range 600 {
			clients[1].NoteEnded(jobtest.JobID(i))
		}
		r = clients[0].ReadChanges(mesh.ID(1), r.Cursor)
		wantChanges(t, "from a stored cursor", r, 600)

		for i := range maxChanges + 1 {
			clients[1].NoteEnded(jobtest.JobID(i % 2))
		}
		wantChanges(t, "after an overflow", r, jobs)
		r.Cursor.Boot++
		wantChanges(t, "with a cursor of another boot", r, jobs)
	})
}

func TestReaderFollowsEarlierRelease(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		jobs := numbered(0, 1200, 1, protocol.StateFinal, "")
		jobs[1199].State = protocol.StateRunning
		listed, expiring := 0, 3
		mesh := clustertest.New(t, clustertest.Config{Members: 1, Setup: func(m *clustertest.Member) {
			rpc.Handle(m.Wire, protocol.JobsCall, func(_ context.Context, _ peer.ID, q *protocol.JobList) (*protocol.JobsAnswer, error) {
				if q.From > 0 {
					jobs, expiring = jobs[expiring:], 0
				}
				rest := jobs[q.From:]
				page := rest[:min(len(rest), cmp.Or(q.Limit, protocol.MaxJobsListed))]
				listed += len(page)
				return &protocol.JobsAnswer{Jobs: page, More: len(rest) - len(page)}, nil
			})
			rpc.Handle(m.Wire, protocol.StatusCall, func(ctx context.Context, _ peer.ID, q *protocol.JobRef) (*protocol.StatusAnswer, error) {
				return &protocol.StatusAnswer{Status: jobs.State(ctx, q.Job)}, nil
			})
		}})
		r := &ChangeReader{cluster: mesh.Member(0).Cluster, member: mesh.ID(0)}
		wantChanges(t, "while jobs expire between pages", r, 1200)

		listed = 0
		wantChanges(t, "without a change", r, 0)
		jobs[len(jobs)-1].State = protocol.StateFailed
		wantChanges(t, "after the end of the oldest job", r, 1)
		jobs = slices.Concat(numbered(2000, 2002, 1, protocol.StateFailed, ""), jobs)
		wantChanges(t, "after new jobs", r, 2)
		if listed > 3+firstPage {
			t.Errorf("three reads have listed %d jobs", listed)
		}

		jobs = append(jobs, protocol.JobState{Job: jobtest.JobID(3000), State: protocol.StateFailed})
		wantChanges(t, "after a job from a slow clock", r, 1)
	})
}

// resumingLocal is an engine that has yet to load its jobs.
type resumingLocal struct{ fakeLocal }

func (resumingLocal) AwaitResumed(context.Context) error { return context.DeadlineExceeded }

func TestNoCursorBeforeJobsAreLoaded(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		mesh := clustertest.New(t, clustertest.Config{Members: 1})
		l := &lister{cluster: mesh.Member(0).Cluster, local: resumingLocal{}}
		if a, err := l.serveChanges(t.Context(), protocol.ChangeCursor{}); err == nil {
			t.Errorf("got %+v, want an error", a.Changes)
		}
	})
}
