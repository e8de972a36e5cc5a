package nat

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	natpmp "github.com/jackpal/go-nat-pmp"
	"github.com/libp2p/go-netroute"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

const (
	// pmpLifetime is the lifetime requested for a mapping. The router may grant another.
	pmpLifetime = 10 * time.Minute
	// pmpRenewals is how often a mapping is renewed within its lifetime, so that one lost reply
	// does no harm.
	pmpRenewals = 3
	// pmpTimeout bounds one request. The router is on the local network.
	pmpTimeout = 3 * time.Second
)

// pmpClient is a NAT-PMP client for one router.
type pmpClient interface {
	GetExternalAddress() (*natpmp.GetExternalAddressResult, error)
	AddPortMapping(protocol string, internal, external, seconds int) (*natpmp.AddPortMappingResult, error)
}

// pmpMapper maps the listening ports with NAT-PMP (RFC 6886). libp2p's own client looks for the
// gateway on the route to 0.0.0.0, which its routing library rejects on Linux.
type pmpMapper struct {
	net     listener
	connect func() (pmpClient, error)
	log     *slog.Logger

	mu      sync.Mutex
	mapped  []ma.Multiaddr // replaced, never modified
	expires time.Time
}

// run maintains the mappings until ctx is done, and then removes them.
func (p *pmpMapper) run(ctx context.Context) {
	for lifetime.Sleep(ctx, p.renew()) {
	}
	if len(p.addrs()) > 0 {
		_, _, _ = p.request(0) // if this fails, the mappings expire
	}
}

// renew requests the mappings and returns the delay until the next request. After a failure the
// previous mappings stay valid until they expire.
func (p *pmpMapper) renew() time.Duration {
	sent := time.Now()
	mapped, granted, err := p.request(pmpLifetime)
	if err != nil {
		p.log.Debug("NAT-PMP port mapping failed", "err", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(mapped) > 0 {
		p.mapped = mapped
		p.expires = sent.Add(granted)
	}
	if left := time.Until(p.expires); left > 0 {
		return max(left, time.Second) / pmpRenewals
	}
	return pmpLifetime / pmpRenewals
}

// addrs returns the external addresses of the mappings that have not expired.
func (p *pmpMapper) addrs() []ma.Multiaddr {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !time.Now().Before(p.expires) {
		return nil
	}
	return p.mapped
}

// request asks the router to map each listening port, preferably to the same external port. It
// returns the shortest lifetime granted, at most the requested one. A lifetime of zero removes the
// mappings.
func (p *pmpMapper) request(lifetime time.Duration) (mapped []ma.Multiaddr, granted time.Duration, err error) {
	router, err := p.connect()
	if err != nil {
		return nil, 0, err
	}
	reply, err := router.GetExternalAddress()
	if err != nil {
		return nil, 0, fmt.Errorf("requesting the router's external address: %w", err)
	}
	external := netip.AddrFrom4(reply.ExternalIPAddress)
	granted = lifetime
	for _, port := range p.ports() {
		wanted := port
		if lifetime == 0 {
			wanted = 0 // required by RFC 6886, section 3.4
		}
		got, err := router.AddPortMapping("tcp", port, wanted, int(lifetime.Seconds()))
		if err != nil {
			return mapped, granted, fmt.Errorf("mapping port %d: %w", port, err)
		}
		a, err := manet.FromNetAddr(net.TCPAddrFromAddrPort(netip.AddrPortFrom(external, got.MappedExternalPort)))
		if err == nil && got.PortMappingLifetimeInSeconds > 0 {
			mapped = link.AppendNew(mapped, a)
			granted = min(granted, time.Duration(got.PortMappingLifetimeInSeconds)*time.Second)
		}
	}
	return mapped, granted, nil
}

// ports returns the listening IPv4 ports, except those on loopback.
func (p *pmpMapper) ports() []int {
	var out []int
	for _, a := range p.net.ListenAddresses() {
		if a.Protocols()[0].Code != ma.P_IP4 || manet.IsIPLoopback(a) {
			continue
		}
		if text, err := a.ValueForProtocol(ma.P_TCP); err == nil {
			if port, err := strconv.Atoi(text); err == nil {
				out = append(out, port)
			}
		}
	}
	return out
}

// connectGateway returns a client for the default gateway.
func connectGateway() (pmpClient, error) {
	routes, err := netroute.New()
	if err != nil {
		return nil, fmt.Errorf("finding the gateway: %w", err)
	}
	anywhere := net.IPv4(192, 0, 2, 1) // reserved for documentation, so it takes the default route
	_, gateway, _, err := routes.Route(anywhere)
	if err != nil {
		return nil, fmt.Errorf("finding the gateway: %w", err)
	}
	if gateway == nil {
		return nil, errors.New("finding the gateway: no default route")
	}
	return natpmp.NewClientWithTimeout(gateway, pmpTimeout), nil
}
