// Package setsync spreads a set of signed records to all members of a mesh.
//
// The author of a record sends it to all connected members. A member that learns of one forwards it to a
// few neighbors and to other regions. Members also compare their sets when they connect, which reaches
// nodes that were asleep or cut off. A node whose set is empty sends nothing.
//
// A [Syncer] is safe for concurrent use.
package setsync

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// exchangeTimeout bounds one exchange. A failed exchange with a connected peer is retried after
	// exchangeRetry. A node also syncs with a random neighbor every exchangeInterval.
	exchangeTimeout  = 3 * time.Second
	exchangeRetry    = 2 * time.Second
	exchangeInterval = 5 * time.Minute
	// maxExchanges bounds the concurrent outbound exchanges.
	maxExchanges = 16
	// forwardTo is the number of neighbors to which a new record is forwarded, after forwardDelay. Its
	// author has usually reached them by then, and the delay collects further records.
	forwardTo    = 4
	forwardDelay = 250 * time.Millisecond
)

// Set is a node's copy of the records. It must be safe for concurrent use.
type Set interface {
	// Sums returns the hashes of all records, of which there are at most MaxRecords.
	Sums() [][]byte
	// MissingFrom returns the records whose hashes are not in have, up to MaxPage and MaxRecordBytes of them.
	MissingFrom(have [][]byte) []protocol.Signed
	// Add verifies and stores records, and reports whether any was new.
	Add([]protocol.Signed) bool
}

// Config holds the dependencies of a Syncer. Every field is required.
type Config struct {
	Host      host.Host
	Protocol  libp2p.ID
	Set       Set
	Logger    *slog.Logger
	IsMember  func(peer.ID) bool
	IsForeign func(peer.ID) bool // reports whether a peer is in another region
	Neighbor  func() peer.ID     // returns a random connected member of this region, or ""
}

// Syncer exchanges the records of a Set with the other members.
type Syncer struct {
	cfg       Config
	scheduled chan struct{} // wakes Run

	mu  sync.Mutex
	due map[peer.ID]time.Time
}

// New returns a Syncer. It sends nothing before Run.
func New(cfg Config) *Syncer {
	return &Syncer{cfg: cfg, scheduled: make(chan struct{}, 1), due: map[peer.ID]time.Time{}}
}

// Schedule starts an exchange with each of the peers, without waiting for it.
func (s *Syncer) Schedule(peers ...peer.ID) {
	if len(s.cfg.Set.Sums()) > 0 {
		s.schedule(time.Now(), peers...)
	}
}

func (s *Syncer) schedule(at time.Time, peers ...peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range peers {
		if earlier, found := s.due[p]; !found || at.Before(earlier) {
			s.due[p] = at
		}
	}
	lifetime.Signal(s.scheduled)
}

// take removes and returns the peers that are due, and says how long the next one has to wait.
func (s *Syncer) take(now time.Time) (due []peer.ID, next time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next = exchangeInterval
	for p, at := range s.due {
		if at.After(now) {
			next = min(next, at.Sub(now))
			continue
		}
		due = append(due, p)
		delete(s.due, p)
	}
	return due, next
}

// Run exchanges records with each peer that is due, until ctx is done.
func (s *Syncer) Run(ctx context.Context) {
	for compared := time.Now(); ctx.Err() == nil; {
		if time.Since(compared) >= exchangeInterval {
			compared = time.Now()
			if neighbor := s.cfg.Neighbor(); neighbor != "" {
				s.Schedule(neighbor)
			}
		}

		due, next := s.take(time.Now())
		if len(due) == 0 {
			lifetime.Rest(ctx, next, s.scheduled)
		}
		s.Broadcast(ctx, due)
	}
}

// Broadcast exchanges records with the peers and returns how many exchanges succeeded. Failed ones are
// retried while the peer stays connected, unless its release lacks the protocol.
func (s *Syncer) Broadcast(ctx context.Context, peers []peer.ID) int {
	var succeeded atomic.Int64
	fanout.Each(maxExchanges, peers, func(_ int, p peer.ID) {
		if s.cfg.Host.Network().Connectedness(p) != network.Connected || !s.cfg.IsMember(p) {
			return
		}
		switch err := link.Exchange(ctx, s.cfg.Host, p, s.cfg.Protocol, exchangeTimeout, s.exchange); {
		case err == nil:
			succeeded.Add(1)
		case !errors.Is(err, multistream.ErrNotSupported[libp2p.ID]{}):
			s.cfg.Logger.Debug("failed to exchange records", "protocol", s.cfg.Protocol, "peer", p, "err", err)
			s.schedule(time.Now().Add(exchangeRetry), p)
		}
	})
	return int(succeeded.Load())
}

// Apply adds records to the set. If any is new, it forwards them.
func (s *Syncer) Apply(records []protocol.Signed) {
	if s.cfg.Set.Add(records) {
		s.Forward()
	}
}

// Forward spreads the records that the set has gained.
func (s *Syncer) Forward() {
	var targets, local []peer.ID
	for _, p := range s.cfg.Host.Network().Peers() {
		if s.cfg.IsForeign(p) {
			targets = append(targets, p)
		} else {
			local = append(local, p)
		}
	}
	rand.Shuffle(len(local), func(i, j int) { local[i], local[j] = local[j], local[i] })
	targets = append(targets, local[:min(len(local), forwardTo)]...)
	s.schedule(time.Now().Add(forwardDelay), targets...)
}
