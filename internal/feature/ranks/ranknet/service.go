package ranknet

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/pipes"
	"github.com/meshnode/meshnode/protocol"
)

// Protocol names the streams between the nodes of an attempt.
const Protocol = "/meshnode/rank-network/1"

// A stream begins with a message that holds a hello. Packets follow on a private network, and further messages on
// the hosts' network.
const (
	frameMessage frame.Kind = 'm'
	framePacket  frame.Kind = 'p'
)

const (
	maxAttempt = 128
	maxHello   = 2 * maxAttempt
	// maxEarly limits the streams that wait until this node joins their attempt.
	maxEarly = 4 * protocol.MaxRanks
)

// dialBackoff spaces the attempts to reach a node.
var dialBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: time.Second}

type hello struct {
	Attempt string `cbor:"1,keyasint"`
	Rank    int    `cbor:"2,keyasint"` // of the sender
}

// Node is the node of one rank.
type Node struct {
	ID   peer.ID
	Name string // for messages
}

// Config describes an attempt. Only Rank differs between its nodes.
type Config struct {
	Attempt     string // identifies it among all attempts of all jobs
	Rank        int    // of this node
	Nodes       []Node // by rank
	HostNetwork bool
}

func (c *Config) check(self peer.ID) error {
	switch {
	case c.Attempt == "" || len(c.Attempt) > maxAttempt:
		return fmt.Errorf("the ID of an attempt must have 1 to %d bytes", maxAttempt)
	case len(c.Nodes) > protocol.MaxRanks:
		return fmt.Errorf("an attempt has at most %d ranks", protocol.MaxRanks)
	case !c.isRankOf(c.Rank, self):
		return fmt.Errorf("rank %d is not this node's", c.Rank)
	}
	return nil
}

func (c *Config) isRankOf(rank int, node peer.ID) bool {
	return rank >= 0 && rank < len(c.Nodes) && c.Nodes[rank].ID == node
}

// Service holds the networks of the ranks that run on this node.
type Service struct {
	self       peer.ID
	group      *lifetime.Group
	endpoint   *pipes.Endpoint
	early      chan struct{}                       // holds a token for each stream that waits for Join
	candidates func(rank int) ([]candidate, error) // tests replace it

	mu       sync.Mutex
	networks map[string]*Network // by attempt
	joined   lifetime.Broadcast
}

// New returns a Service and registers its stream handler. Its networks close when the group stops.
func New(c *cluster.Cluster, group *lifetime.Group) *Service {
	s := &Service{
		self: c.ID(), group: group, early: make(chan struct{}, maxEarly), candidates: machineCandidates,
		networks: map[string]*Network{},
	}
	s.endpoint = pipes.Listen(c, group, Protocol, s.accept)
	return s
}

// Join returns this node's part of an attempt's network. A private network is ready at once. On the hosts' network,
// Join waits for the other nodes, and fails with ErrUnreachable if they find no addresses.
func (s *Service) Join(ctx context.Context, cfg Config) (*Network, error) {
	if err := cfg.check(s.self); err != nil {
		return nil, err
	}
	n := newNetwork(s, cfg)
	if err := s.add(n); err != nil {
		return nil, err
	}
	if !cfg.HostNetwork {
		return n, nil
	}
	if err := n.agree(ctx); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// add makes a network known to the streams of other nodes, until it or this node stops.
func (s *Service) add(n *Network) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.networks[n.cfg.Attempt] != nil {
		return errors.New("this node already has a rank of the attempt")
	}
	leave, ok := s.group.Enter()
	if !ok {
		return s.group.Err()
	}
	s.networks[n.cfg.Attempt] = n
	s.joined.Notify()
	go func() {
		defer leave()
		lifetime.Await(s.group.Context(), n.group.Context().Done())
		n.Close()
	}()
	return nil
}

func (s *Service) remove(n *Network) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.networks[n.cfg.Attempt] == n {
		delete(s.networks, n.cfg.Attempt)
	}
}

// lookUp returns the network of an attempt or nil, and a channel that is closed when this node next joins one.
func (s *Service) lookUp(attempt string) (*Network, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.networks[attempt], s.joined.Next()
}

// await returns the network of an attempt, or nil if this node does not join it before ctx ends.
func (s *Service) await(ctx context.Context, attempt string) *Network {
	n, joined := s.lookUp(attempt)
	if n != nil {
		return n
	}
	select {
	case s.early <- struct{}{}:
		defer func() { <-s.early }()
	default:
		return nil
	}
	for n == nil && lifetime.Await(ctx, joined) {
		n, joined = s.lookUp(attempt)
	}
	return n
}

// accept passes a stream to its attempt's network, if it comes from the node of the rank that it names.
func (s *Service) accept(stream pipes.Stream) {
	l := newLink(stream)
	ctx, cancel := context.WithTimeout(s.group.Context(), protocol.Grace)
	defer cancel()
	keep := context.AfterFunc(ctx, l.Abort)
	var h hello
	if l.receive(&h, maxHello) != nil {
		l.Abort()
		return
	}
	n := s.await(ctx, h.Attempt)
	if n == nil || !n.cfg.isRankOf(h.Rank, l.Peer()) || !keep() {
		l.Abort()
		return
	}
	n.accept(h.Rank, l)
}

// dial opens a stream to the node of a rank. It tries again until ctx ends.
func (s *Service) dial(ctx context.Context, cfg *Config, rank int) (*link, error) {
	for pause := dialBackoff.First; ; pause = dialBackoff.Next(pause) {
		stream, err := s.endpoint.Dial(ctx, cfg.Nodes[rank].ID)
		if err == nil {
			l := newLink(stream)
			if err = l.send(hello{cfg.Attempt, cfg.Rank}); err == nil {
				return l, nil
			}
			l.Abort()
		}
		if !lifetime.Sleep(ctx, pause) {
			return nil, err
		}
	}
}

// link is a stream of frames to another node.
type link struct {
	pipes.Stream
	in *bufio.Reader
}

func newLink(s pipes.Stream) *link { return &link{s, bufio.NewReader(s)} }

func (l *link) send(message any) error {
	_, err := l.Write(frame.Append(nil, frameMessage, protocol.Encode(message)))
	return err
}

func (l *link) receive(message any, limit int) error {
	kind, content, err := frame.Read(l.in, nil, limit)
	switch {
	case err == io.EOF:
		return io.ErrUnexpectedEOF
	case err != nil:
		return err
	case kind != frameMessage:
		return frame.ErrMalformed
	}
	return protocol.DecodeMessageInto(content, message)
}
