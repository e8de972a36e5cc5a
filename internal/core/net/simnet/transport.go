package simnet

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2ptransport "github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
)

// connectTimeout bounds waiting for a connection, as a node's TCP transport does.
const connectTimeout = 5 * time.Second

// transport is a host's libp2p transport.
type transport struct {
	host     *Host
	upgrader libp2ptransport.Upgrader
	scopes   network.ResourceManager
}

// Transport is the constructor that tcphost.Config takes.
func (h *Host) Transport(upgrader libp2ptransport.Upgrader, scopes network.ResourceManager) (libp2ptransport.Transport, error) {
	return &transport{host: h, upgrader: upgrader, scopes: scopes}, nil
}

func (t *transport) Dial(ctx context.Context, addr ma.Multiaddr, p peer.ID) (libp2ptransport.CapableConn, error) {
	scope, err := t.scopes.OpenConnection(network.DirOutbound, true, addr)
	if err != nil {
		return nil, err
	}
	c, err := t.dial(ctx, addr, p, scope)
	if err != nil {
		scope.Done()
		return nil, err
	}
	return c, nil
}

func (t *transport) dial(ctx context.Context, addr ma.Multiaddr, p peer.ID, scope network.ConnManagementScope) (libp2ptransport.CapableConn, error) {
	if err := scope.SetPeer(p); err != nil {
		return nil, err
	}
	connect, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	c, err := t.host.dial(connect, addr)
	if err != nil {
		return nil, err
	}
	return t.upgrader.Upgrade(ctx, t, c, network.DirOutbound, p, scope) // closes c when it fails
}

func (t *transport) Listen(addr ma.Multiaddr) (libp2ptransport.Listener, error) {
	l, err := t.host.listen(addr)
	if err != nil {
		return nil, err
	}
	return t.upgrader.UpgradeGatedMaListener(t, t.upgrader.GateMaListener(l)), nil
}

func (t *transport) CanDial(addr ma.Multiaddr) bool {
	if len(addr) != 2 || addr[1].Code() != ma.P_TCP {
		return false
	}
	return addr[0].Code() == ma.P_IP4 || addr[0].Code() == ma.P_IP6
}

func (t *transport) Protocols() []int { return []int{ma.P_TCP} }

func (t *transport) Proxy() bool { return false }

func (t *transport) String() string { return "simulated TCP" }
