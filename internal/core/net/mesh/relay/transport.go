package relay

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// maxSearches bounds the targets whose searches are remembered.
const maxSearches = 512

// ErrNoRelay means that none of the members that were asked is connected to the target.
var ErrNoRelay = errors.New("no member that this node is connected to reaches it")

// errAlone means that no member can be asked.
var errAlone = errors.New("this node is not connected to any relay")

// circuits is libp2p's relay client with a choice of relay.
type circuits struct {
	*client.Client
	host host.Host

	mu       sync.Mutex
	searches map[peer.ID]*search
}

// NewTransport extends libp2p's relay client. A dial to link.AnyRelay goes through a connected member
// that reaches the target. A dial to an address that names a relay considers only that member, and
// connects to it first.
func NewTransport(h host.Host, c *client.Client) transport.Transport {
	t := &circuits{Client: c, host: h, searches: map[peer.ID]*search{}}
	h.Network().Notify(&network.NotifyBundle{ConnectedF: t.connected})
	return t
}

func (t *circuits) connected(_ network.Network, c network.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.searches, c.RemotePeer())
}

// Dial implements transport.Transport. Its errors never wrap those of a dial to a relay, which would
// pass for evidence about the target.
func (t *circuits) Dial(ctx context.Context, addr ma.Multiaddr, target peer.ID) (transport.CapableConn, error) {
	candidates, err := t.candidates(ctx, addr, target)
	if err != nil {
		return nil, err
	}
	relay, found := t.choose(ctx, candidates, target)
	if !found {
		return nil, ErrNoRelay
	}
	return t.Client.Dial(network.WithNoDial(ctx, "connected"), link.Through(relay), target)
}

// candidates returns the connected members that addr permits as relays.
func (t *circuits) candidates(ctx context.Context, addr ma.Multiaddr, target peer.ID) ([]candidate, error) {
	ids := link.RelaysOf(addr)
	if len(ids) == 0 {
		ids = slices.DeleteFunc(t.host.Network().Peers(), func(p peer.ID) bool {
			return !link.Lists(t.host, p, protocol.RouteProtocol)
		})
	} else if err := t.connectToRelay(ctx, addr); err != nil {
		return nil, fmt.Errorf("its relay cannot be reached: %v", err) // not %w; see Dial
	}
	carriers := Carriers(t.host.Network())
	var out []candidate
	for _, p := range ids {
		conn := link.ShortestConn(t.host.Network(), p)
		if conn == nil || p == target {
			continue
		}
		remote := conn.RemoteMultiaddr()
		out = append(out, candidate{
			id: p, since: conn.Stat().Opened, carrier: carriers[p],
			direct: !link.IsRelayed(remote), public: manet.IsPublicAddr(remote),
		})
	}
	if len(out) == 0 {
		return nil, errAlone
	}
	return out, nil
}

// connectToRelay connects to the relay that addr names. libp2p's client would do that while it holds up
// all other circuits to the target.
func (t *circuits) connectToRelay(ctx context.Context, addr ma.Multiaddr) error {
	near, _ := ma.SplitFunc(addr, func(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT })
	info, err := peer.AddrInfoFromP2pAddr(near)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	return t.host.Connect(ctx, *info)
}

// choose asks the candidates that are due. It returns the first one that is directly connected to both
// ends, or else the one with the shortest detour.
func (t *circuits) choose(ctx context.Context, candidates []candidate, target peer.ID) (relay peer.ID, found bool) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	t.mu.Lock()
	s := t.searchFor(target)
	due := s.next(candidates, time.Now())
	offers := make(chan offer, len(due))
	for _, c := range due {
		timeout := s.timeout(c.id)
		asking.Go(func() { offers <- requestOffer(ctx, t.host, c.id, target, timeout) })
	}
	t.mu.Unlock()

	var best offer
	for range due {
		o := <-offers
		t.mu.Lock()
		usable := s.accept(o, time.Now())
		t.mu.Unlock()
		if usable && o.detour == 0 {
			return o.relay, true
		}
		if usable && (!best.connected || o.detour < best.detour) {
			best = o
		}
	}
	return best.relay, best.connected
}

// searchFor returns the search for a target, which it starts if necessary. The caller holds t.mu.
func (t *circuits) searchFor(target peer.ID) *search {
	if s := t.searches[target]; s != nil {
		return s
	}
	if len(t.searches) >= maxSearches {
		byUse := func(a, b peer.ID) int { return t.searches[a].used.Compare(t.searches[b].used) }
		delete(t.searches, slices.MinFunc(slices.Collect(maps.Keys(t.searches)), byUse))
	}
	t.searches[target] = newSearch()
	return t.searches[target]
}
