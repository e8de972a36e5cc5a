package sshserver

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/protocol"
)

// AttachRank is like Attach for one rank of a script.
func (s *Server) AttachRank(job protocol.CID, m *protocol.Manifest, k protocol.Key, rank int) *attach.Config {
	if s.Closed {
		return nil
	}
	q := Request{Job: job, Task: k, Rank: rank}
	return &attach.Config{Port: m.Access.Port, Offer: func(t *attach.Task) { s.offer(q, m, attached{t}) }}
}

// ServeRank serves SSH to a rank of the attempt that t belongs to, which the caller must have checked. It
// returns like Serve. Its sessions are part of the job, so they are not listed.
func (s *Server) ServeRank(ctx context.Context, stream Stream, m *protocol.Manifest, t *attach.Task) {
	defer stream.Close()
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	defer context.AfterFunc(ctx, stream.Abort)()
	timeout := time.AfterFunc(handshakeTimeout, abort)
	defer timeout.Stop()
	r := newRun(attached{t}, m, protocol.Key{})
	c := &connection{run: r, member: stream.Peer(), right: rights.Shell, isMember: s.isMember, abort: abort}
	if c.handshake(stream) == nil {
		timeout.Stop()
		c.serve(ctx)
	}
}
