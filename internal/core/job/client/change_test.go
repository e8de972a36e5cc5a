package client

import (
	"context"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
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
