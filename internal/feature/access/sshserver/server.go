// Package sshserver lets members enter the scripts that run on a node, with SSH as the protocol.
//
// A stream leads to one run of one task, and ends with it. The mesh has authenticated the member at its
// other end. The [Server] decides what that member may do from the job's signed manifest; see [RightOf]
// and [Delegation]. Package locate finds the node, and package sshclient is the client.
//
// A Server is safe for concurrent use.
package sshserver

import (
	"context"
	"errors"
	"io"
	"maps"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// MaxConnections limits the SSH connections of one member to one node.
	MaxConnections = 256
	// MaxForwards limits the open connections to the ports of one task.
	MaxForwards = 4096
	// handshakeTimeout bounds the request and SSH's handshake. It outlasts an outage that the stream survives.
	handshakeTimeout = protocol.Grace
)

// Stream is a byte stream from a member; see pipes.Stream.
type Stream interface {
	io.ReadWriteCloser
	Abort()
	Peer() peer.ID
}

// Server is the SSH server of a node.
type Server struct {
	// Closed keeps everyone out. It must be set before the first use.
	Closed bool
	// Delegations must be set before the first call of Serve.
	Delegations rights.Delegations

	isMember func(peer.ID) bool
	owners   rights.Owners

	mu          sync.Mutex
	runs        map[Request]*run // the newest of each task; it may have ended
	connections map[peer.ID]int
}

// NewServer returns a Server. IsMember reports whether a node has been neither removed nor has expired.
func NewServer(isMember func(peer.ID) bool, owners rights.Owners) *Server {
	return &Server{isMember: isMember, owners: owners, runs: map[Request]*run{}, connections: map[peer.ID]int{}}
}

// Attach returns the configuration with which a script's runs offer themselves to the server, or nil
// if it is closed.
func (s *Server) Attach(job protocol.CID, m *protocol.Manifest, k protocol.Key) *attach.Config {
	return s.AttachRank(job, m, k, 0)
}

func (s *Server) offer(q Request, m *protocol.Manifest, t Task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropEnded()
	s.runs[q] = newRun(t, m, q.Task)
}

// dropEnded forgets the runs that have ended. The caller holds s.mu.
func (s *Server) dropEnded() {
	maps.DeleteFunc(s.runs, func(_ Request, r *run) bool { return lifetime.IsClosed(r.Done()) })
}

// Forwards returns the number of open connections to the ports of a task.
func (s *Server) Forwards(job protocol.CID, k protocol.Key) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.runs[Request{Job: job, Task: k}]; r != nil {
		return int(r.connected.Load())
	}
	return 0
}

// Sent counts the bytes that a task has sent to the clients of its job's port, and the answers that it has begun.
func (s *Server) Sent(job protocol.CID, k protocol.Key) (bytes, answers int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.runs[Request{Job: job, Task: k}]; r != nil {
		return r.sent.Load(), r.answers.Load()
	}
	return 0, 0
}

// Describe is the handler of Call. Every member may see a job's status, so it checks no right.
func (s *Server) Describe(_ context.Context, _ peer.ID, q *Request) (*Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropEnded()
	var sessions []Session
	for task, r := range s.runs {
		if task.Job == q.Job {
			sessions = r.appendSessions(sessions)
		}
	}
	sessions = sessions[:min(len(sessions), maxListed)]
	return &Response{Closed: s.Closed, Running: s.runs[*q] != nil, Sessions: sessions, Delegations: true}, nil
}

// Serve serves a stream, and returns when all its sessions have ended. It aborts them when ctx ends.
func (s *Server) Serve(ctx context.Context, stream Stream) {
	defer stream.Close()
	member := stream.Peer()
	admitted := s.count(member, +1) <= MaxConnections
	defer s.count(member, -1)
	if !admitted {
		_, _ = stream.Write([]byte{answerBusy}) // the stream ends either way
		return
	}
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	defer context.AfterFunc(ctx, stream.Abort)()
	timeout := time.AfterFunc(handshakeTimeout, abort)
	defer timeout.Stop()

	q, err := readRequest(stream)
	if err != nil {
		return
	}
	c := &connection{member: member, isMember: s.isMember, abort: abort}
	answer := s.admit(ctx, c, q)
	if _, err := stream.Write([]byte{answer}); err != nil || answer != answerAdmitted {
		return
	}
	if c.delegation != nil {
		defer lifetime.Start(ctx, func(ctx context.Context) {
			if errors.Is(s.Delegations.AwaitEnd(ctx, c.delegation), api.ErrNoAccess) {
				abort()
			}
		})()
	}
	if c.handshake(stream) == nil {
		timeout.Stop()
		c.serve(ctx)
	}
}

// count changes the number of a member's connections, and returns the new one.
func (s *Server) count(member peer.ID, delta int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.connections[member] + delta
	if n == 0 {
		delete(s.connections, member)
	} else {
		s.connections[member] = n
	}
	return n
}

// admit gives a connection its run and its right, and returns the answer to its request.
func (s *Server) admit(ctx context.Context, c *connection, q Request) byte {
	s.mu.Lock()
	s.dropEnded()
	c.run = s.runs[Request{Job: q.Job, Task: q.Task, Rank: q.Rank}]
	s.mu.Unlock()
	switch {
	case c.run == nil:
		return answerNotRunning
	case !s.isMember(c.member):
		return answerRemoved
	case q.For.Defined():
		d, err := s.Delegations.Confirm(ctx, c.member, q.For)
		if errors.Is(err, rights.ErrUnconfirmed) {
			return answerUnconfirmed
		}
		if err != nil {
			return answerRefused
		}
		c.delegation = d
		c.right = d.RightTo(s.owners, c.run.manifest)
	default:
		c.right = rights.Of(s.owners, c.run.manifest, c.member)
	}
	if c.right == rights.None {
		return answerRefused
	}
	return answerAdmitted
}
