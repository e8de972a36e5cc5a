package mesh

import (
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
)

// Silence does not tell a member that has stopped from one that is cut off. A refused dial does, but only
// after the member's connection has closed without warning, and only at an address that is known to lead
// to its machine. Its private addresses may belong to other machines here, and a router or the end of a
// tunnel may refuse while the member is running.

// exitLog records the members whose machines refuse connections. It observes the swarm's dials one by
// one, because a dial to a peer returns only when its slowest address has timed out. It is safe for
// concurrent use.
type exitLog struct {
	ownAddrs func() []ma.Multiaddr // of this machine's interfaces, now
	onExit   func(p peer.ID, refusal error)

	mu     sync.Mutex
	absent map[peer.ID]*absence // the members without a connection; the roster bounds them
}

type absence struct {
	witnesses []ma.Multiaddr // a refusal at one of these shows that the member has stopped
	from      ma.Multiaddr   // this node's end of the last connection
	exited    bool
}

// witnesses returns those of a member's addresses at which its machine is known to have been reachable,
// given the remote address of a connection with it, and this node's own addresses.
func witnesses(theirs []ma.Multiaddr, remote ma.Multiaddr, ours []ma.Multiaddr) []ma.Multiaddr {
	if link.IsRelayed(remote) {
		return nil
	}
	if manet.IsIPLoopback(remote) {
		best := slices.IndexFunc(theirs, func(a ma.Multiaddr) bool { return !manet.IsIPLoopback(a) })
		if best >= 0 && len(withIPOf(theirs[best], ours)) == 0 {
			return nil // it runs on another machine, at the far end of a tunnel
		}
	}
	return withIPOf(remote, theirs)
}

// withIPOf returns the direct addresses in list that have the IP address of a.
func withIPOf(a ma.Multiaddr, list []ma.Multiaddr) (out []ma.Multiaddr) {
	for _, other := range list {
		if len(other) > 0 && other[0].Equal(&a[0]) && !link.IsRelayed(other) {
			out = append(out, other)
		}
	}
	return out
}

// disconnected records that p has no connection any more.
func (l *exitLog) disconnected(p peer.ID, a absence) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.absent == nil {
		l.absent = map[peer.ID]*absence{}
	}
	if l.absent[p] == nil || len(a.witnesses) > 0 { // several connections may close at once
		l.absent[p] = &a
	}
}

func (l *exitLog) connected(p peer.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.absent, p)
}

func (l *exitLog) exited(p peer.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.absent[p] != nil && l.absent[p].exited
}

// FailedDialing implements swarm.MetricsTracer, whose other methods do nothing.
func (l *exitLog) FailedDialing(addr ma.Multiaddr, err, _ error) {
	if both, ok := errors.AsType[*tcphost.ProxyError](err); ok {
		err = both.Direct // a witness was reached without the proxy
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return
	}
	l.mu.Lock()
	var exited []peer.ID
	for p, a := range l.absent {
		if a.exited || !slices.ContainsFunc(a.witnesses, addr.Equal) {
			continue
		}
		// On another network, the refusal may come from a stranger or a captive portal.
		if manet.IsIPLoopback(addr) || len(withIPOf(a.from, l.ownAddrs())) > 0 {
			a.exited = true
			exited = append(exited, p)
		}
	}
	l.mu.Unlock()
	for _, p := range exited {
		l.onExit(p, err)
	}
}

func (*exitLog) OpenedConnection(network.Direction, crypto.PubKey, network.ConnectionState, ma.Multiaddr) {
}
func (*exitLog) ClosedConnection(network.Direction, time.Duration, network.ConnectionState, ma.Multiaddr) {
}
func (*exitLog) CompletedHandshake(time.Duration, network.ConnectionState, ma.Multiaddr)   {}
func (*exitLog) DialCompleted(bool, int, time.Duration)                                    {}
func (*exitLog) DialRankingDelay(time.Duration)                                            {}
func (*exitLog) UpdatedBlackHoleSuccessCounter(string, swarm.BlackHoleState, int, float64) {}

// noteDisconnected records the closing of p's last connection.
func (m *Mesh) noteDisconnected(c network.Conn) {
	p := c.RemotePeer()
	if tcphost.ProxyOf(c) != "" {
		return // a firewall refuses direct dials, or the proxy would not have been used
	}
	if m.detector.Suspects(p) || m.isDead(p) {
		return // a node that exits closes its connections at once, and a firewall that rejects dials does not
	}
	theirs := m.view.AddrsOf(p)
	if m.regions.IsForeign(p) {
		theirs = m.host.Peerstore().Addrs(p)
	}
	m.exits.disconnected(p, absence{witnesses: witnesses(theirs, c.RemoteMultiaddr(), m.machineAddrs()), from: c.LocalMultiaddr()})
}

// noteExited suspects p at once. The dial that was refused goes on to ask other members for a relay, and
// a silent one would delay its failure by seconds.
func (m *Mesh) noteExited(p peer.ID, refusal error) {
	m.dialer.Suspect(p, refusal)
	m.view.Notify() // Exited has changed, even if p was suspected before
}

func (m *Mesh) isDead(p peer.ID) bool {
	state, _ := m.view.State(p)
	return state == view.StateDead
}

// machineAddrs returns addresses with the IP addresses that this node has now.
func (m *Mesh) machineAddrs() []ma.Multiaddr {
	if m.cfg.Transport != nil {
		return m.listeners.ListenAddresses()
	}
	addrs, _ := manet.InterfaceMultiaddrs() // without them, fewer refusals count
	return addrs
}

// Exited reports whether there is evidence that p has stopped: it has said so, was removed, or its
// machine refuses connections. Changed signals when that becomes true. A member that is merely Gone
// may be running, and may be back in a moment.
func (m *Mesh) Exited(p peer.ID) bool {
	if m.Connected(p) {
		return false
	}
	state, _ := m.view.State(p)
	return state == view.StateLeft || m.exits.exited(p) || m.isRemoved(p)
}
