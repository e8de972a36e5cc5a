package region

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

// errContactFull means that a contact already has maxClients clients.
var errContactFull = errors.New("the contact accepts no more clients")

// admitClient reports whether p may use this node as its contact, and assigns it a slot if one is
// free. Local members need no slot.
func (b *Bridge) admitClient(p peer.ID, now time.Time) bool {
	if !b.dir.IsForeign(p) {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.clients, func(_ peer.ID, at time.Time) bool { return now.Sub(at) > clientTTL })
	if _, has := b.clients[p]; !has && len(b.clients) >= maxClients {
		return false
	}
	b.clients[p] = now
	return true
}

// candidates returns the contacts to try: the current one, then connected ones, then the rest.
func (b *Bridge) candidates(region string) []peer.ID {
	b.mu.Lock()
	now := b.contactFor[region]
	b.mu.Unlock()
	var near, far []peer.ID
	for _, p := range b.dir.contacts(region) {
		switch {
		case p == now:
		case b.connected(p):
			near = append(near, p)
		default:
			far = append(far, p)
		}
	}
	// Shuffle, so that the nodes of a region do not all pick the same contact.
	rand.Shuffle(len(near), func(i, j int) { near[i], near[j] = near[j], near[i] })
	rand.Shuffle(len(far), func(i, j int) { far[i], far[j] = far[j], far[i] })
	candidates := append(near, far...)
	if now != "" {
		candidates = append([]peer.ID{now}, candidates...)
	}
	return candidates[:min(len(candidates), bridgeTries)]
}

func (b *Bridge) connected(p peer.ID) bool {
	return b.host.Network().Connectedness(p) == network.Connected
}

// connect connects to p. It fails if p turns out not to be in the region.
func (b *Bridge) connect(ctx context.Context, region string, p peer.ID) error {
	if !b.connected(p) {
		ctx, cancel := context.WithTimeout(ctx, bridgeDialTimeout)
		defer cancel()
		err := b.host.Connect(ctx, peer.AddrInfo{ID: p, Addrs: append(b.host.Peerstore().Addrs(p), b.book.Addrs(p)...)})
		if !b.connected(p) {
			b.dir.dropContact(region, p)
			return fmt.Errorf("reaching %s: %w", p, cmp.Or(err, network.ErrNoConn))
		}
	}
	if at := b.dir.RegionOf(p); at != region {
		return fmt.Errorf("reaching %s: it moved to the region %s from %s", p, at, region)
	}
	return nil
}

// setContact makes p the contact for a region.
func (b *Bridge) setContact(region string, p peer.ID) {
	b.mu.Lock()
	old := b.contactFor[region]
	b.contactFor[region], b.contacted = p, true
	b.lastContact[region] = p
	delete(b.backoffs, region)
	b.mu.Unlock()
	if old != p {
		b.host.ConnManager().Protect(p, bridgeTag)
		b.release(old)
	}
}

// clearContact gives up the contact for a region.
func (b *Bridge) clearContact(region string) {
	b.mu.Lock()
	old := b.contactFor[region]
	delete(b.contactFor, region)
	b.mu.Unlock()
	b.release(old)
}

func (b *Bridge) release(p peer.ID) {
	if p != "" {
		b.host.ConnManager().Unprotect(p, bridgeTag)
	}
}

// inUse reports whether p is this node's contact or its client.
func (b *Bridge) inUse(p peer.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, isClient := b.clients[p]
	return isClient || b.contactFor[b.dir.RegionOf(p)] == p
}

// IsLastContact reports whether p is the contact that answered last for its region.
func (b *Bridge) IsLastContact(p peer.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lastContact[b.dir.RegionOf(p)] == p
}

// Unreached returns the other regions that this node is trying to reach, with the contacts that it tries.
func (b *Bridge) Unreached() map[string][]peer.ID {
	out := map[string][]peer.ID{}
	for _, region := range b.targets() {
		contacts := b.dir.contacts(region)
		if !slices.ContainsFunc(contacts, b.connected) && !b.backingOff(region, time.Now()) {
			out[region] = contacts
		}
	}
	return out
}

// HasContact reports whether a member of another region has ever answered.
func (b *Bridge) HasContact() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.contacted
}

// trim closes the oldest unused connections to other regions in excess of maxForeign.
func (b *Bridge) trim() {
	var unused []network.Conn
	for _, c := range b.host.Network().Conns() {
		if p := c.RemotePeer(); b.dir.IsForeign(p) && !b.inUse(p) && !link.HasWork(c) {
			unused = append(unused, c)
		}
	}
	slices.SortFunc(unused, func(x, y network.Conn) int { return x.Stat().Opened.Compare(y.Stat().Opened) })
	for _, c := range unused[:max(0, len(unused)-maxForeign)] {
		_ = c.Close()
	}
}

// remember stores a contact's addresses.
func (b *Bridge) remember(region string, c regionContact) {
	addrs := link.DecodeAddrs(c.Addrs)
	if len(addrs) == 0 || c.Peer == b.self {
		return
	}
	b.host.Peerstore().AddAddrs(c.Peer, addrs, peerstore.RecentlyConnectedAddrTTL)
	b.book.AddHint(c.Peer, addrs, time.Now())
	if b.book.Region(c.Peer) == "" { // a known region came from a better source
		b.book.SetRegion(c.Peer, region)
	}
}

// PeerConnected handles a new connection to a remote member. It starts a round at once if the
// region has no contact yet.
func (b *Bridge) PeerConnected(p peer.ID) {
	b.mu.Lock()
	has := b.contactFor[b.dir.RegionOf(p)] != ""
	b.mu.Unlock()
	if !has {
		lifetime.Signal(b.wake)
	}
}

// PeerDisconnected looks for another contact if p was one.
func (b *Bridge) PeerDisconnected(p peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.forwarded, p)
	delete(b.clients, p)
	for _, at := range b.contactFor {
		if at == p {
			lifetime.Signal(b.wake)
		}
	}
}

// Contacts returns a few contacts for each other known region, connected ones first.
func (b *Bridge) Contacts() map[string][]peer.ID {
	out := map[string][]peer.ID{}
	for _, region := range b.dir.Names() {
		if candidates := b.candidates(region); len(candidates) > 0 {
			out[region] = candidates
		}
	}
	return out
}
