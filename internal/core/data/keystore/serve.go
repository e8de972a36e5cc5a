package keystore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/keystore/voting"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxWatches bounds the watches that wait on this node, each of which holds an RPC open. Further ones poll.
	maxWatches = 128
	pollEvery  = 100 * time.Millisecond
)

// server passes the requests of other nodes, and of this one, to the voter.
type server struct {
	verifier
	cluster *cluster.Cluster
	logger  *slog.Logger
	voter   *voting.Voter
	changed lifetime.Broadcast
	watches *semaphore.Weighted
}

func newServer(cfg Config) *server {
	return &server{verifier: verifier{cfg.Cluster}, cluster: cfg.Cluster, logger: cfg.Logger, watches: semaphore.NewWeighted(maxWatches)}
}

func (s *server) start(v *voting.Voter) {
	s.voter = v
	rpc.Handle(s.cluster.Wire, keysCall, s.serve)
}

// serve answers the requests of a message, which share one flush.
func (s *server) serve(ctx context.Context, from peer.ID, m *message) (*reply, error) {
	if m.Region != s.cluster.Region() {
		return nil, errors.New("this node is in another region")
	}
	if s.cluster.HasRole(from, protocol.RoleStore) {
		s.voter.Learn(m.Known)
	}

	answer, bytes := &reply{}, 0
	for _, q := range m.Requests {
		r, err := s.serveOne(ctx, from, q)
		if err != nil {
			s.cluster.RefuseErr(err)
			s.logger.Debug("failed to serve a request for keys", "peer", from, "error", err)
			answer.Responses = append(answer.Responses, nil)
			continue
		}
		answer.Responses = append(answer.Responses, r)
		for _, row := range r.Rows {
			bytes += len(row.Signed.Body)
		}
		if bytes > voting.PageBytes {
			break
		}
	}
	if known := s.voter.Known(); known.IsAfter(m.Known) {
		answer.Known = known
	}
	return answer, s.voter.Flush()
}

func (s *server) serveOne(ctx context.Context, from peer.ID, q *voting.Request) (*voting.Response, error) {
	if q.Op.IsReserved() && !s.cluster.HasRole(from, protocol.RoleStore) {
		return nil, rpc.WithCause(api.RefusedSigner, fmt.Errorf("node %s lacks the role %s", from, protocol.RoleStore))
	}
	if q.Op == voting.OpStore && from != s.cluster.ID() {
		if err := s.Verify(ctx, from, []protocol.Row{*q.Row}); err != nil {
			return nil, err
		}
	}
	if q.Op == voting.OpChanges && q.Wait {
		return s.awaitChanges(ctx, from, q)
	}
	return s.voter.Serve(from, q)
}

// awaitChanges delays the response to OpChanges while that is empty.
func (s *server) awaitChanges(ctx context.Context, from peer.ID, q *voting.Request) (*voting.Response, error) {
	if !s.watches.TryAcquire(1) {
		lifetime.Sleep(ctx, pollEvery)
		return s.voter.Serve(from, q)
	}
	defer s.watches.Release(1)
	timer := time.NewTimer(voting.WatchWait)
	defer timer.Stop()

	for q := *q; ; {
		changed := s.changed.Next()
		r, err := s.voter.Serve(from, &q)
		if err != nil {
			return nil, err
		}
		if r.Verdict != voting.Done || r.Gap || len(r.Rows) > 0 {
			return r, nil
		}
		q.Mark = r.Mark
		select {
		case <-changed:
		case <-timer.C:
			return r, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
