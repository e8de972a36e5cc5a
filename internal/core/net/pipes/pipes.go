// Package pipes connects nodes, and the programs on them, with byte streams.
//
// An [Endpoint] opens and accepts streams that survive an outage or a change of address. Pool sessions
// use one, and so does a [Service].
//
// With a Service, one node offers a pipe under a random name, and any member may join it once. A
// program that serves many others then offers the next pipe under the same name.
//
// All methods are safe for concurrent use.
package pipes

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxOffers bounds the pipes that are waiting to be joined.
	maxOffers = 1 << 14
	// tokenSize is the length of a pipe's token, which is that of rand.Text.
	tokenSize = 26
	// tokenWait bounds the time that a joining peer may take to send the token.
	tokenWait = protocol.Grace
)

// Service holds the pipes that this node offers.
type Service struct {
	cluster  *cluster.Cluster
	group    *lifetime.Group
	endpoint *Endpoint

	mu     sync.Mutex
	offers map[string]chan io.ReadWriteCloser // by token
}

// New returns a Service and registers its stream handler.
func New(c *cluster.Cluster, group *lifetime.Group) *Service {
	s := &Service{cluster: c, group: group, offers: map[string]chan io.ReadWriteCloser{}}
	s.endpoint = Listen(c, group, protocol.PipeProtocol2, s.accept)
	return s
}

func (s *Service) accept(stream Stream) {
	token := make([]byte, tokenSize)
	timeout := time.AfterFunc(tokenWait, stream.Abort)
	_, err := io.ReadFull(stream, token)
	timeout.Stop()
	if err != nil || !s.deliver(string(token), stream) {
		stream.Abort()
	}
}

// deliver passes an end to the program that offered the pipe, and reports whether there is one.
func (s *Service) deliver(token string, end io.ReadWriteCloser) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	offer := s.offers[token]
	delete(s.offers, token)
	if offer != nil {
		offer <- end
	}
	return offer != nil
}

// Offer offers a pipe. When a member joins it by name, joined receives this node's end.
func (s *Service) Offer() (name string, joined <-chan io.ReadWriteCloser, withdraw func(), err error) {
	return s.Renew(s.cluster.ID().String() + "/" + rand.Text())
}

// Renew is like Offer, with the name of an earlier pipe of this node. It fails with api.ErrInput for
// another name, or if that pipe is still offered.
func (s *Service) Renew(earlier string) (name string, joined <-chan io.ReadWriteCloser, withdraw func(), err error) {
	if err := s.group.Err(); err != nil {
		return "", nil, nil, fmt.Errorf("offering a pipe: %w", err)
	}
	token, local := strings.CutPrefix(earlier, s.cluster.ID().String()+"/")
	ends := make(chan io.ReadWriteCloser, 1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !local || len(token) != tokenSize || s.offers[token] != nil {
		return "", nil, nil, fmt.Errorf("%w: %.100q is not the name of a used pipe of this node", api.ErrInput, earlier)
	}
	if len(s.offers) >= maxOffers {
		return "", nil, nil, fmt.Errorf("%d pipes are already waiting for their other end", maxOffers)
	}
	s.offers[token] = ends
	return earlier, ends, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.offers[token] == ends { // it may have been renewed
			delete(s.offers, token)
		}
	}, nil
}

// Join opens the other end of an offered pipe. It fails with api.ErrInput for a malformed name, and
// with api.ErrNotFound if the node is unreachable or no longer offers the pipe.
func (s *Service) Join(ctx context.Context, name string) (io.ReadWriteCloser, error) {
	owner, token, _ := strings.Cut(name, "/")
	id, err := peer.Decode(owner)
	if err != nil || len(token) != tokenSize {
		return nil, fmt.Errorf("%w: %.100q is not the name of a pipe", api.ErrInput, name)
	}
	if err := s.group.Context().Err(); err != nil {
		return nil, fmt.Errorf("joining a pipe: %w", err)
	}
	if id == s.cluster.ID() {
		near, far := localPipe()
		if !s.deliver(token, far) {
			return nil, fmt.Errorf("%w: the pipe is no longer offered", api.ErrNotFound)
		}
		return near, nil
	}
	stream, err := s.endpoint.Dial(ctx, id)
	if err == nil {
		_, err = stream.Write([]byte(token))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: the other end of the pipe, on node %s: %w", api.ErrNotFound, id, err)
	}
	return stream, nil
}
