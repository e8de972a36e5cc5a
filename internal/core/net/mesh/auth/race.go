package auth

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// Two nodes that learn of each other often dial at the same moment, and both dials would succeed.
// In a newly formed mesh, every fifth pair kept two connections. So when two dials are in the
// handshake together, only the dial of the lower ID continues. No dial starts while another is
// being upgraded with its muxer, because the peer does not count as connected yet. The higher ID
// decides: it sees both dials, and atomically lets the first one that asks continue.

const (
	// raceWait is how long the loser of a race waits for the winning connection, and racePoll is
	// how often it checks.
	raceWait = 2 * time.Second
	racePoll = 5 * time.Millisecond
	// upgradeTimeout bounds the time from admission to an established connection on a busy machine.
	upgradeTimeout = 2 * time.Second
	// codeLostRace is the verdict on a dial that must give way.
	codeLostRace = "crossed"
)

// dialRaces tracks, for each peer, the outbound and inbound handshakes in progress, the admitted
// connections that are being upgraded, and the connections that this node dialed recently.
type dialRaces struct {
	mu                                   sync.Mutex
	outbound, inbound, upgrading, recent attempts
}

// attempts holds the attempts in progress. Each points to its peer, and is identified by that pointer.
type attempts []*peer.ID

func (u attempts) has(p peer.ID) bool {
	return slices.ContainsFunc(u, func(to *peer.ID) bool { return *to == p })
}

// beginOutbound records an outbound handshake with p until end is called.
func (c *dialRaces) beginOutbound(p peer.ID) (end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.track(&c.outbound, p)
}

// track adds an attempt to u and returns a function that removes it. The caller holds c.mu.
func (c *dialRaces) track(u *attempts, p peer.ID) (end func()) {
	one := new(p)
	*u = append(*u, one)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		*u = slices.DeleteFunc(*u, func(other *peer.ID) bool { return other == one })
	}
}

// beginInbound records an inbound handshake with p until end is called. It returns false if that
// dial must give way to this node's own. A connected peer may dial again, because the old
// connection may have died unnoticed.
func (c *dialRaces) beginInbound(p peer.ID, lesser bool, connected func() bool) (end func(), ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ownDialWins := lesser && c.outbound.has(p)
	justDialed := c.recent.has(p) && connected()
	if ownDialWins || justDialed || c.upgrading.has(p) {
		return nil, false
	}
	return c.track(&c.inbound, p), true
}

// commitOutbound lets a dial to p proceed to the upgrade, unless it must give way to a dial by p.
func (c *dialRaces) commitOutbound(p peer.ID, lesser bool, connected func() bool) (fail func(), ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	peerDialWins := !lesser && c.inbound.has(p)
	if peerDialWins || c.upgrading.has(p) || connected() {
		return nil, false
	}
	return c.beginUpgrade(p, true), true
}

// commitInbound records that a dial by p was admitted.
func (c *dialRaces) commitInbound(p peer.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.beginUpgrade(p, false)
}

// beginUpgrade records that a connection to p was admitted, and whether this node dialed it.
// Calling fail withdraws the record. The caller holds c.mu.
func (c *dialRaces) beginUpgrade(p peer.ID, dialed bool) (fail func()) {
	endUpgrade := c.track(&c.upgrading, p)
	endRecent := func() {}
	if dialed {
		endRecent = c.track(&c.recent, p)
	}
	fail = func() {
		endUpgrade()
		endRecent()
	}
	time.AfterFunc(upgradeTimeout, fail)
	return fail
}

// isUpgrading reports whether a connection to p is about to be established.
func (c *dialRaces) isUpgrading(p peer.ID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.upgrading.has(p)
}

// established records that the upgrade is complete, so that the next dial need not wait if the
// connection closes at once.
func (c *dialRaces) established(p peer.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.upgrading = slices.DeleteFunc(c.upgrading, func(to *peer.ID) bool { return *to == p })
}

// awaitOtherDial waits for the winning connection to p, and returns ErrConnected.
func (g *Gate) awaitOtherDial(p peer.ID, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	lifetime.Poll(ctx, racePoll, func() bool { return g.Connected(p, false) })
	return ErrConnected // if the other dial failed after all, the caller dials again
}

// Established must be called when the host has finished setting up a connection to p.
func (g *Gate) Established(p peer.ID) { g.races.established(p) }
