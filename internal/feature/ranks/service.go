package ranks

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/access/sshserver"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/ranks/ranknet"
	"github.com/meshnode/meshnode/protocol"
)

// Stream is a byte stream between two nodes; see pipes.Stream.
type Stream = sshserver.Stream

// Seats holds the room that ranks need on their nodes. Package engine documents the methods.
type Seats interface {
	Attempt(ctx context.Context, job protocol.CID, k protocol.Key) (protocol.Attempt, error)
	ReturnAttempt(ctx context.Context, job protocol.CID, k protocol.Key) error
	RunSeat(ctx context.Context, first peer.ID, job protocol.CID, k protocol.Key, attempt uint64,
		run func(context.Context, task.Work) *protocol.Failure) error
	SetSeatIdle(job protocol.CID, k protocol.Key, idle bool)
}

// Network connects a rank with the others of its attempt; see ranknet.Network.
type Network interface {
	Hosts() []ranknet.Host
	Port() int
	Setup() command.Network
	Close()
}

// Access lets members and other ranks enter a rank; see sshserver.Server.
type Access interface {
	AttachRank(job protocol.CID, m *protocol.Manifest, k protocol.Key, rank int) *attach.Config
	ServeRank(ctx context.Context, stream Stream, m *protocol.Manifest, t *attach.Task)
}

// Config holds the dependencies of a Service. Every field is required, but Listen sets Peers.
type Config struct {
	Peers  Peers
	Seats  Seats
	Access Access
	Run    func(context.Context, task.Work) (task.Output, error) // task.Runner.Run
	Borrow func(checkpoint protocol.CID, rank int, outputs bool) task.Checkpoints
	Join   func(context.Context, ranknet.Config) (Network, error)
	// Dir is an absolute directory without links, for the ranks' own directories and for scratch files.
	Dir    string
	Logger *slog.Logger
	// NoSocket omits the socket through which a script starts processes on the other ranks. It is for tests in
	// virtual time, which would wait for that socket.
	NoSocket bool
}

// Service runs the ranks of one node.
type Service struct {
	Config

	mu    sync.Mutex
	ranks map[string]*rank // by the name of their attempt
}

// New returns a Service. It starts nothing.
func New(cfg Config) *Service { return &Service{Config: cfg, ranks: map[string]*rank{}} }

// Serve serves a stream of Protocol. It returns when the stream's rank or sessions have ended, and ends them
// when ctx does.
func (s *Service) Serve(ctx context.Context, stream Stream) {
	defer stream.Close()
	defer context.AfterFunc(ctx, stream.Abort)()
	l := newLink(stream)
	timeout := time.AfterFunc(protocol.Grace, stream.Abort)
	kind, payload, err := l.receive()
	timeout.Stop()
	switch {
	case err != nil:
	case kind == frameSeat:
		err = s.serveSeat(ctx, stream.Peer(), l, payload)
	case kind == frameEnter:
		err = s.serveVisit(ctx, stream, string(payload))
	default:
		err = unexpected(kind)
	}
	if err != nil && err != io.EOF { // frame.Read does not wrap it
		s.Logger.Info("ended a stream from the node of another rank", "peer", stream.Peer(), "error", err)
	}
}

// add lists a rank until remove is called.
func (s *Service) add(r *rank) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ranks[r.attempt] = r
}

func (s *Service) remove(r *rank) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ranks, r.attempt)
}

// find returns this node's rank of an attempt, or nil.
func (s *Service) find(attempt string) *rank {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ranks[attempt]
}
