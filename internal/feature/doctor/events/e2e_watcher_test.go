//go:build e2e

package events

import (
	"context"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/client"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
)

// fakeJobs stands in for an engine, and counts the states that it returns.
type fakeJobs struct {
	client.Local
	jobs   []protocol.JobState
	served int
}

func (*fakeJobs) AwaitResumed(context.Context) error                                { return nil }
func (*fakeJobs) AwaitMilestone(context.Context, protocol.CID, bool, time.Duration) {}
func (*fakeJobs) Home(protocol.CID) (string, bool)                                  { return "", false }
func (*fakeJobs) Stalled(context.Context) []protocol.JobState                       { return nil }

func (f *fakeJobs) State(_ context.Context, job protocol.CID) *protocol.JobState {
	for i := range f.jobs {
		if f.jobs[i].Job == job {
			f.served++
			return new(f.jobs[i])
		}
	}
	return nil
}

func (f *fakeJobs) List(_ context.Context, q *protocol.JobList) ([]protocol.JobState, int) {
	page := f.jobs[q.From:min(q.From+q.Limit, len(f.jobs))]
	f.served += len(page)
	return page, len(f.jobs) - q.From - len(page)
}

func (f *fakeJobs) Compare(ctx context.Context, _ peer.ID, ended []protocol.JobVersion) (*protocol.Comparison, error) {
	c := &protocol.Comparison{}
	for _, v := range ended {
		if f.State(ctx, v.Job) == nil {
			c.Unknown = append(c.Unknown, v.Job)
		}
	}
	return c, nil
}

func TestEndedJobsAreReadOnceAndForgotten(t *testing.T) {
	const ended = 30_000
	clustertest.Run(t, func(t *testing.T) {
		local := &fakeJobs{}
		fail := func(i int) {
			st := protocol.JobState{Job: jobtest.JobID(i), State: protocol.StateFailed, Finished: time.Now().Add(-time.Hour)}
			local.jobs = append(local.jobs, st)
		}
		for i := range ended {
			fail(i)
		}
		cfg := Config{Store: newStore(t), Short: func(context.Context) (api.Short, bool) { return api.Short{}, true }}
		clustertest.New(t, clustertest.Config{Members: 1, Setup: func(m *clustertest.Member) {
			cfg.Cluster, cfg.Logger = m.Cluster, m.Logger
			cfg.Jobs = client.New(client.Config{Cluster: m.Cluster, Local: local, Group: m.Group, Logger: m.Logger})
		}})
		restartAndPoll := func(when string, maxServed int, events int64) *watcher {
			t.Helper()
			local.served = 0
			s, err := New(cfg)
			jobtest.Must(t, err)
			_, err = s.watcher.poll(t.Context())
			jobtest.Must(t, err)
			if got := s.Counts().Kinds["job-failed"]; got != events || local.served > maxServed {
				t.Errorf("%s: %d events from %d states, want %d from at most %d", when, got, local.served, events, maxServed)
			}
			return s.watcher
		}

		restartAndPoll("at first", ended, 0)
		fail(ended)
		cfg.Jobs.NoteEnded(jobtest.JobID(ended))
		w := restartAndPoll("after a failure by a slow clock", 3, 1)

		local.jobs = local.jobs[:1]
		jobs := []protocol.CID{jobtest.JobID(0), jobtest.JobID(1)}
		for _, job := range jobs {
			jobtest.Must(t, w.storeMark(job, &jobMark{Checked: time.Now().Add(-2 * markLife)}))
		}
		w.nextSweep = time.Now()
		jobtest.Must(t, w.sweepMarks(t.Context()))
		if kept, forgotten := load(cfg.Store, markKey(jobs[0]), &jobMark{}), !load(cfg.Store, markKey(jobs[1]), &jobMark{}); !kept || !forgotten {
			t.Errorf("the mark of a known job is kept: %v; that of an expired one is deleted: %v", kept, forgotten)
		}
	})
}
