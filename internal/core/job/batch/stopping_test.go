package batch

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/job/livelog"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

func TestStoppingRuns(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		var s Service
		var logs livelog.Buffers
		var silent atomic.Bool
		clustertest.New(t, clustertest.Config{Members: 1, Setup: func(m *clustertest.Member) {
			s.Cluster = m.Cluster
			rpc.Handle(m.Wire, livelog.Call, func(ctx context.Context, from peer.ID, q *livelog.Request) (*livelog.Response, error) {
				if silent.Load() {
					return nil, errors.New("no answer")
				}
				return logs.Serve(ctx, from, q)
			})
		}})
		job := jobtest.JobID(1)
		check := func(what string, age time.Duration, want int) {
			st := &protocol.JobState{Job: job, State: protocol.StateCancelled, Finished: s.Cluster.Clock.Now().Add(-age)}
			if got := s.stoppingRuns(t.Context(), st); got != want {
				t.Errorf("%s, %v after the end: got %d runs, want %d", what, age, got, want)
			}
		}

		for range 10 { // their logs fill several responses
			ended := logs.Begin(job, protocol.Key{})
			_, err := ended.Write([]byte(strings.Repeat("line\n", 12_000)))
			jobtest.Must(t, err)
			logs.End(ended, nil)
		}
		run := logs.Begin(job, protocol.Key{})
		check("a run in its grace period", 2*protocol.Grace, 1)
		check("a run that never exits", 2*maxStopping, 0)
		logs.End(run, nil)
		check("only ended runs", 0, 0)

		silent.Store(true)
		check("a silent node", 0, 1)
		check("a silent node", protocol.Grace, 0)
	})
}
