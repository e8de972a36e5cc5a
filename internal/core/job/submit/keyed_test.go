package submit

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// TestLaterSubmitterRepeatsCommit checks that a job which has started, perhaps with too few copies, is not reported
// as submitted until a commit has succeeded. The Service has no Cancel, so a cancellation would panic.
func TestLaterSubmitterRepeatsCommit(t *testing.T) {
	for name, c := range map[string]struct {
		state    protocol.State
		refusal  error
		requests int64
	}{
		"open":             {protocol.StateRunning, nil, 1},
		"the commit fails": {protocol.StateRunning, errors.New("too few copies"), maxAttempts},
		"ended":            {protocol.StateFinal, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) {
				var s *Service
				var requests atomic.Int64
				clustertest.New(t, clustertest.Config{Members: 1, Setup: func(m *clustertest.Member) {
					store, replicas := jobtest.Storage(t, m)
					s = &Service{Cluster: m.Cluster, Store: store, Replicas: replicas, Logger: m.Logger}
					rpc.Handle(m.Wire, protocol.SubmitCall, func(context.Context, peer.ID, *protocol.Submit) (*protocol.SubmitAnswer, error) {
						requests.Add(1)
						return &protocol.SubmitAnswer{Copies: 1}, c.refusal
					})
				}})
				s.LookUpJob = func(_ context.Context, job protocol.CID) (protocol.JobState, error) {
					return protocol.JobState{Job: job, State: c.state, Started: time.Now()}, nil
				}
				m := jobtest.Manifest(1)
				jobtest.Must(t, s.Store.Put(t.Context(), rpc.EmptyBlock, nil))
				doc, err := protocol.SignManifest(*m, s.Cluster.Key())
				jobtest.Must(t, err)
				entry := &protocol.Entry{EntryName: protocol.KeyedJobName("f", "key"), Value: protocol.Encode(protocol.KeyedJob{Manifest: doc, Until: m.KeepUntil})}

				job, err := s.adopt(t.Context(), entry, "")
				if job != protocol.JobID(doc) || (err == nil) != (c.refusal == nil) || requests.Load() != c.requests {
					t.Errorf("got job %s and the error %v after %d requests, want %d", job, err, requests.Load(), c.requests)
				}
			})
		})
	}
}
