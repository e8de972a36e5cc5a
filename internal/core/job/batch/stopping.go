package batch

import (
	"context"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/job/livelog"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// maxStopping is the time after a job's end from which none of its runs counts, whatever a worker reports.
const maxStopping = shellcmd.MaxGrace + protocol.Grace

// stoppingRuns estimates the runs that have outlasted an unsuccessful job, as they do during their grace period.
// Coordinators no longer track those, so it asks the live nodes. A silent one counts for protocol.Grace after the end.
func (s *Service) stoppingRuns(ctx context.Context, st *protocol.JobState) int {
	age := s.Cluster.Clock.Now().Sub(st.Finished)
	succeeded := st.State == protocol.StateFinal && st.Unwell == 0
	if succeeded || age > maxStopping {
		return 0
	}

	var total atomic.Int64
	nodes := s.Cluster.Witnesses(st.Region, st.Job)
	fanout.Each(len(nodes), nodes, func(_ int, node peer.ID) {
		runs, err := s.runsOn(ctx, node, st.Job)
		if err != nil && age < protocol.Grace {
			runs = 1
		}
		total.Add(int64(runs))
	})
	return int(total.Load())
}

// runsOn counts some of a job's runs in progress on a node, and at least one if there are any.
func (s *Service) runsOn(ctx context.Context, node peer.ID, job protocol.CID) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.BroadcastWait)
	defer cancel()
	q := &livelog.Request{Job: job}
	for q.Bounded() {
		a, err := rpc.Ask(ctx, s.Cluster.Wire, node, livelog.Call, q, cluster.BroadcastWait)
		if err != nil {
			return 0, err
		}
		if a.Running > 0 || !a.More {
			return min(max(0, a.Running), livelog.MaxRuns), nil
		}
		for _, ended := range a.Chunks { // their logs have filled the response
			q.Cursors = append(q.Cursors, livelog.Cursor{Run: ended.Run, Offset: livelog.Complete})
		}
	}
	return 0, protocol.ErrBounds
}
