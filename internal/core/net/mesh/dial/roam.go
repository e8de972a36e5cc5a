package dial

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

// This file gets a node connected again soon after its network has returned or changed.

const (
	// interfacePoll is how often the machine's addresses are compared.
	interfacePoll = time.Second
	// A connection that this node had dialed is redialed every outageRetryDelay for outageWindow, which
	// is longer than the mesh waits for a process. The peer may be unable to dial this node.
	outageRetryDelay = 500 * time.Millisecond
	outageWindow     = 90 * time.Second
	// maxRedials bounds those dials. Each one waits for its timeout, so they have slots of their own.
	maxRedials = 32
	// answerTimeout is how long an older connection has to answer after its peer has dialed again.
	answerTimeout = 2 * time.Second
)

// errRestarted cancels a dial that began before the network changed.
var errRestarted = errors.New("the network has changed")

// WatchInterfaces reacts to changes of this machine's addresses, until ctx is done.
func (k *Dialer) WatchInterfaces(ctx context.Context) {
	before, _ := link.MachineIPs() // without them, the first list counts as a change
	for range lifetime.Ticks(ctx, interfacePoll) {
		current, err := link.MachineIPs()
		if err == nil && !slices.Equal(before, current) {
			k.moved(before, current)
			before = current
		}
	}
}

// moved closes the connections whose local address is gone, and dials all absent peers again.
func (k *Dialer) moved(before, current []netip.Addr) {
	k.clearBackoffs()
	k.restart(func(*target) bool { return true })
	for _, c := range k.net.Conns() {
		ip, _ := manet.ToIP(c.LocalMultiaddr())
		local, _ := netip.AddrFromSlice(ip)
		local = local.Unmap()
		if slices.Contains(before, local) && !slices.Contains(current, local) {
			k.cfg.Logger.Debug("closing a connection whose local address is gone", "peer", c.RemotePeer(), "addr", local)
			_ = c.Close()
		}
	}
}

// clearBackoffs lets libp2p dial every peer again, including those of other regions.
func (k *Dialer) clearBackoffs() {
	for _, p := range k.net.Peerstore().PeersWithAddrs() {
		k.clearBackoff(p)
	}
}

func (k *Dialer) clearBackoff(p peer.ID) {
	if s, ok := k.net.(*swarm.Swarm); ok {
		s.Backoff().Clear(p)
	}
}

// restart abandons the current dials to the absent targets that match, and schedules new ones at once.
func (k *Dialer) restart(matches func(*target) bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for p, c := range k.targets {
		if !c.known || k.net.Connectedness(p) == network.Connected || !matches(c) {
			continue
		}
		c.resetBackoff()
		if c.cancel != nil {
			c.cancel(errRestarted)
		}
	}
	lifetime.Signal(k.wake)
}

// Connected handles a new connection. It does not block.
func (k *Dialer) Connected(conn network.Conn) {
	p := conn.RemotePeer()
	k.mu.Lock()
	c := k.targets[p]
	returned := c != nil && !c.absent.IsZero()
	k.mu.Unlock()
	wasAlone := len(k.net.Peers()) == 1
	if wasAlone {
		k.clearBackoffs()
		k.NetworkChanged()
	}
	if (wasAlone || returned) && !link.IsRelayed(conn.RemoteMultiaddr()) {
		k.restart(func(c *target) bool { return c.lastLink == api.LinkRelayed }) // p may be their relay
	}
	if conn.Stat().Direction == network.DirInbound {
		k.checkOlder(conn)
	}
}

// checkOlder closes the older connections to the peer of conn if they are dead. A peer dials only if it
// has no connection that is as good, so it has probably moved, and libp2p would keep using the old one.
// A connection that answers belongs to a duplicate of the peer or to a dial that crossed this one.
func (k *Dialer) checkOlder(conn network.Conn) {
	direct := !link.IsRelayed(conn.RemoteMultiaddr())
	for _, old := range k.net.ConnsToPeer(conn.RemotePeer()) {
		upgraded := direct && link.IsRelayed(old.RemoteMultiaddr())
		if old == conn || upgraded || conn.Stat().Opened.Sub(old.Stat().Opened) < answerTimeout {
			continue
		}
		k.checks.Run(func(ctx context.Context) {
			if link.RoundTrip(ctx, old, answerTimeout) != nil && ctx.Err() == nil {
				_ = old.Close()
			}
		})
	}
}

// inOutage reports whether c is to be redialed without backoff. A peer that has refused a dial is not
// cut off, and dials out when it starts again.
func (c *target) inOutage(now time.Time) bool {
	return c.dialedOut && !c.refused && now.Sub(c.lostAt) < outageWindow
}
