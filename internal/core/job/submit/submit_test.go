package submit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobtest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

func TestSubmitRetries(t *testing.T) {
	const members = 2
	for name, c := range map[string]struct {
		failures, requests int64
		with               error
		ok                 bool
	}{
		"accepted at once":        {0, 1, nil, true},
		"the first node fails":    {1, 2, errors.New("busy"), true},
		"the first attempt fails": {members, members + 1, errors.New("busy"), true},
		"every attempt fails":     {100, members * maxAttempts, errors.New("busy"), false},
		"no node can run the job": {100, 1, fmt.Errorf("%w: no GPU", api.ErrNoCapableNode), false},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, func(t *testing.T) {
				var s *Service
				var requests atomic.Int64
				clustertest.New(t, clustertest.Config{Members: members, Setup: func(m *clustertest.Member) {
					store, replicas := jobtest.Storage(t, m)
					s = &Service{Cluster: m.Cluster, Store: store, Replicas: replicas, Content: jobtest.Content(m, store, replicas), Scratch: m.Dir, Logger: m.Logger}
					rpc.Handle(m.Wire, protocol.SubmitCall, func(_ context.Context, _ peer.ID, q *protocol.Submit) (*protocol.SubmitAnswer, error) {
						if requests.Add(1) <= c.failures {
							return &protocol.SubmitAnswer{NoCapableNode: errors.Is(c.with, api.ErrNoCapableNode)}, c.with
						}
						_, err := protocol.OpenManifest(q.Manifest)
						return &protocol.SubmitAnswer{Copies: 2}, err
					})
				}})
				var canceled protocol.CID
				s.Cancel = func(_ context.Context, job protocol.CID) error {
					canceled = job
					return api.ErrUnknownJob
				}
				job, err := s.Submit(t.Context(), jobtest.Spec(t, "f@1", "a\n"), nil)
				mayRun := !c.ok && !errors.Is(c.with, api.ErrNoCapableNode)
				if warns := strings.Contains(fmt.Sprint(err), "job "+job.String()+" may still run"); warns != mayRun || (canceled == job) != mayRun {
					t.Errorf("canceled %q, and got the error %v", canceled, err)
				}
				if (err == nil) != c.ok || errors.Is(err, api.ErrNoCapableNode) != errors.Is(c.with, api.ErrNoCapableNode) {
					t.Errorf("got the error %v", err)
				}
				if !job.Defined() {
					t.Error("a job that was sent has no ID")
				}
				if got := requests.Load(); got != c.requests {
					t.Errorf("sent %d requests, want %d", got, c.requests)
				}
			})
		})
	}
}

// TestInterruptedSubmitCancels checks that a job whose commit was under way is canceled, although the caller has left.
func TestInterruptedSubmitCancels(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		var s *Service
		clustertest.New(t, clustertest.Config{Members: 1, Setup: func(m *clustertest.Member) {
			store, replicas := jobtest.Storage(t, m)
			s = &Service{Cluster: m.Cluster, Store: store, Replicas: replicas, Content: jobtest.Content(m, store, replicas), Scratch: m.Dir, Logger: m.Logger}
			rpc.Handle(m.Wire, protocol.SubmitCall, func(ctx context.Context, _ peer.ID, _ *protocol.Submit) (*protocol.SubmitAnswer, error) {
				interrupt()
				return &protocol.SubmitAnswer{}, ctx.Err()
			})
		}})
		s.Cancel = func(ctx context.Context, _ protocol.CID) error { return ctx.Err() }
		job, err := s.Submit(ctx, jobtest.Spec(t, "f@1", "a\n"), nil)
		if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "job "+job.String()+" was cancelled") {
			t.Errorf("got the error %v", err)
		}
	})
}

func TestRefusalIsRecognizedWhateverItsText(t *testing.T) {
	a := &protocol.SubmitAnswer{Error: "other words"}
	if err := noCapableNode(a); err != nil {
		t.Errorf("an ordinary refusal gave %v", err)
	}
	if a.NoCapableNode = true; !errors.Is(noCapableNode(a), api.ErrNoCapableNode) {
		t.Errorf("got %v, want ErrNoCapableNode", noCapableNode(a))
	}
}
