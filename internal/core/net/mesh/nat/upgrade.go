package nat

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

// maxUpgrades bounds the concurrent attempts.
const maxUpgrades = 8

// upgradeBackoff spaces the direct dials to a member that is connected through a relay. It starts over
// when either side's addresses change.
var upgradeBackoff = backoff.Policy{First: 2 * time.Second, Max: 30 * time.Minute}

// connUpgrader looks for direct routes to members that are connected through a relay. It keeps trying,
// because a router may map a port later, and a hole punch may fail only because one side was busy.
// Only one goroutine may call its methods, except for dial.
type connUpgrader struct {
	host    host.Host
	addrsOf func(peer.ID) []ma.Multiaddr
	log     *slog.Logger
	punch   func(context.Context, peer.ID) error // nil if hole punching is disabled

	tried   map[peer.ID]*upgradeAttempt
	running atomic.Int32
}

// upgradeAttempt is the backoff state for one member.
type upgradeAttempt struct {
	addrs []ma.Multiaddr
	wait  time.Duration
	next  time.Time
	busy  atomic.Bool
}

// reset makes every member due soon, because this node's addresses have changed.
func (s *connUpgrader) reset(now time.Time) {
	for _, a := range s.tried {
		a.reset(now)
	}
}

func (a *upgradeAttempt) reset(now time.Time) {
	a.wait = upgradeBackoff.First
	a.next = now.Add(upgradeBackoff.First)
}

// maintain uses start to dial the members that are due.
func (s *connUpgrader) maintain(now time.Time, start func(dial func(context.Context))) {
	net := s.host.Network()
	tried := map[peer.ID]*upgradeAttempt{}
	for _, p := range net.Peers() {
		if link.DirectConn(net, p) != nil {
			continue
		}
		a := s.attemptFor(p, now)
		tried[p] = a
		if now.Before(a.next) || a.busy.Load() || s.running.Load() >= maxUpgrades {
			continue
		}
		a.wait = upgradeBackoff.Next(a.wait)
		a.next = now.Add(a.wait/2 + rand.N(a.wait/2))
		a.busy.Store(true)
		s.running.Add(1)
		to := peer.AddrInfo{ID: p, Addrs: a.addrs}
		start(func(ctx context.Context) {
			defer s.running.Add(-1)
			defer a.busy.Store(false)
			s.dial(ctx, to)
		})
	}
	s.tried = tried
}

// attemptFor returns the state for p, with its current addresses.
func (s *connUpgrader) attemptFor(p peer.ID, now time.Time) *upgradeAttempt {
	addrs := ma.Unique(slices.DeleteFunc(s.addrsOf(p), link.IsRelayed)) // sorted
	a, known := s.tried[p]
	if !known {
		a = &upgradeAttempt{}
	}
	if !known || !slices.EqualFunc(a.addrs, addrs, ma.Multiaddr.Equal) {
		a.addrs = addrs
		a.reset(now)
	}
	return a
}

// dial dials a peer directly, and punches a hole if that fails and it is this side's turn. The order
// matters: a punch that reaches a listener has both sides wait for the other to begin the handshake.
func (s *connUpgrader) dial(ctx context.Context, to peer.AddrInfo) {
	direct, cancel := context.WithTimeout(network.WithForceDirectDial(ctx, "it is connected through a relay"), link.DialTimeout)
	defer cancel()
	err := s.host.Connect(direct, to) // a forced dial ignores libp2p's backoff
	s.log.Debug("dialed a member that is connected through a relay", "peer", to.ID, "err", err)
	if err == nil || s.punch == nil || !s.wasDialedBy(to.ID) {
		return
	}
	err = s.punch(ctx, to.ID)
	s.log.Debug("hole punching finished", "peer", to.ID, "err", err)
}

// wasDialedBy reports whether this node may ask p to punch a hole. In DCUtR only the side that
// accepted the relayed connection may, and libp2p refuses the other.
func (s *connUpgrader) wasDialedBy(p peer.ID) bool {
	return slices.ContainsFunc(s.host.Network().ConnsToPeer(p), func(c network.Conn) bool { return c.Stat().Direction == network.DirInbound })
}
