package nat

import (
	"context"
	"slices"
	"sync"
	"time"

	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

// upnpPoll is the interval between checks for a new network or a missing mapping.
const upnpPoll = 5 * time.Second

// upnpBackoff spaces the searches for a router while there is no mapping.
var upnpBackoff = backoff.Policy{First: 30 * time.Second, Max: 10 * time.Minute}

// upnpMapper maps the listening ports with UPnP. libp2p's NAT manager searches for a router only
// once, so it is replaced when it has no mapping and when the machine's addresses change.
type upnpMapper struct {
	net    listener
	search func() basichost.NATManager

	mu      sync.Mutex
	manager basichost.NATManager // nil unless run is active
}

// listener is the part of a libp2p network that the port mappers use.
type listener interface {
	ListenAddresses() []ma.Multiaddr
	InterfaceListenAddresses() ([]ma.Multiaddr, error)
}

// run maintains the mappings until ctx is done, and then removes them.
func (u *upnpMapper) run(ctx context.Context) {
	for retry := upnpBackoff.First; ctx.Err() == nil; {
		manager := u.search()
		u.setManager(manager)
		if u.watch(ctx, retry) {
			retry = upnpBackoff.First
		} else {
			retry = upnpBackoff.Next(retry)
		}
		u.setManager(nil)
		_ = manager.Close() // removes its mappings, if the router allows it
	}
}

// watch returns when the machine has moved to other addresses, when there has been no mapping for
// retry, or when ctx is done.
func (u *upnpMapper) watch(ctx context.Context, retry time.Duration) (moved bool) {
	before, _ := u.net.InterfaceListenAddresses()
	for lastMapped := time.Now(); time.Since(lastMapped) < retry && lifetime.Sleep(ctx, upnpPoll); {
		if now, err := u.net.InterfaceListenAddresses(); err == nil && !slices.Equal(privateIPv4(now), privateIPv4(before)) {
			return true
		}
		if len(u.addrs()) > 0 {
			lastMapped = time.Now()
		}
	}
	return false
}

// privateIPv4 returns the addresses that a router might map, sorted. IPv6 addresses rotate without
// a change of network.
func privateIPv4(addrs []ma.Multiaddr) []string {
	var out []string
	for _, a := range addrs {
		if link.PlainTCP(a) && a[0].Code() == ma.P_IP4 && manet.IsPrivateAddr(a) {
			out = append(out, a.String())
		}
	}
	slices.Sort(out)
	return out
}

func (u *upnpMapper) setManager(manager basichost.NATManager) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.manager = manager
}

// addrs returns the external addresses that the router maps to the listening ports.
func (u *upnpMapper) addrs() []ma.Multiaddr {
	u.mu.Lock()
	manager := u.manager
	u.mu.Unlock()
	if manager == nil {
		return nil
	}
	var out []ma.Multiaddr
	for _, a := range u.net.ListenAddresses() {
		if mapped := manager.GetMapping(a); mapped != nil {
			out = append(out, mapped)
		}
	}
	return out
}
