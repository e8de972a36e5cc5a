package mesh

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	natpmp "github.com/jackpal/go-nat-pmp"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-netroute"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	// mapFor is how long a router is asked to keep a mapping; it is renewed
	// three times in that, so that one lost answer does no harm.
	mapFor   = 10 * time.Minute
	mapEvery = mapFor / 3
	// mapTime bounds a question to the router, which is near.
	mapTime = 3 * time.Second
)

// portMapper asks the gateway to map the listening ports, by NAT-PMP (RFC
// 6886). libp2p would do it, but asks for the route to 0.0.0.0 to find the
// gateway, which its own library refuses on Linux; its UPnP finds routers by
// itself and is used beside this.
type portMapper struct {
	net network.Network
	log *slog.Logger

	mu     sync.Mutex
	mapped []ma.Multiaddr
}

// run keeps mappings until ctx ends, and then takes them back.
func (p *portMapper) run(ctx context.Context) {
	tick := time.NewTicker(mapEvery)
	defer tick.Stop()
	for {
		mapped, err := p.ask(mapFor)
		if err != nil {
			p.log.Debug("no port mapping by NAT-PMP", "err", err)
		}
		p.mu.Lock()
		p.mapped = mapped
		p.mu.Unlock()
		select {
		case <-ctx.Done():
			if len(mapped) > 0 {
				_, _ = p.ask(0) // it would end by itself
			}
			return
		case <-tick.C:
		}
	}
}

func (p *portMapper) addrs() []ma.Multiaddr {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mapped // is replaced, never changed
}

// ask asks for a mapping of each port to the same one outside, or to whichever
// the router gives; no time takes it back.
func (p *portMapper) ask(keep time.Duration) ([]ma.Multiaddr, error) {
	gateway, err := defaultGateway()
	if err != nil {
		return nil, err
	}
	client := natpmp.NewClientWithTimeout(gateway, mapTime)
	said, err := client.GetExternalAddress()
	if err != nil {
		return nil, fmt.Errorf("asking %s for its outer address: %w", gateway, err)
	}
	outer := netip.AddrFrom4(said.ExternalIPAddress)
	var out []ma.Multiaddr
	for _, port := range p.ports() {
		wanted := port
		if keep == 0 {
			wanted = 0 // the protocol wants it so
		}
		got, err := client.AddPortMapping("tcp", port, wanted, int(keep.Seconds()))
		if err != nil {
			return out, fmt.Errorf("asking %s to map port %d: %w", gateway, port, err)
		}
		a, err := manet.FromNetAddr(net.TCPAddrFromAddrPort(netip.AddrPortFrom(outer, got.MappedExternalPort)))
		if err == nil && keep > 0 {
			out = appendNew(out, a)
		}
	}
	return out, nil
}

// ports are the listening ones that the network reaches by IPv4.
func (p *portMapper) ports() []int {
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

// defaultGateway is the first router on the way to the public network.
func defaultGateway() (net.IP, error) {
	router, err := netroute.New()
	if err != nil {
		return nil, fmt.Errorf("looking for the gateway: %w", err)
	}
	anywhere := net.IPv4(192, 0, 2, 1) // of no network, so the default route leads there
	_, gateway, _, err := router.Route(anywhere)
	if err != nil {
		return nil, fmt.Errorf("looking for the gateway: %w", err)
	}
	if gateway == nil {
		return nil, fmt.Errorf("looking for the gateway: there is none")
	}
	return gateway, nil
}
