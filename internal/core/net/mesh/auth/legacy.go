package auth

import (
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Earlier releases send a shorter hello and hang up on a longer one. They differ in too much else
// to be admitted. During a rolling upgrade, old and new nodes therefore run as two halves of the
// mesh, as in a partition, and each upgraded node changes sides. Both halves report which nodes
// need the upgrade.

// ProtocolVersion counts the protocol changes after which nodes cannot work with earlier ones:
//
//  1. All tasks of a job have the same coordinators.
//  2. Paths carry version vectors, which earlier nodes would strip when they repair an entry.
const ProtocolVersion = 2

// ErrOlder is returned by a handshake between an earlier release and this one.
var ErrOlder = errors.New("earlier and later releases of meshnode do not mix: update the earlier one")

// legacyTTL is how long a member stays listed as running an earlier release. It is dialed more
// often than that.
const legacyTTL = 10 * time.Minute

// helloV1 is the hello of the first releases. helloV2 is that of the releases that added regions.
type helloV1 struct {
	_     struct{} `cbor:",toarray"`
	Mesh  peer.ID
	Chain []byte
}

type helloV2 struct {
	_      struct{} `cbor:",toarray"`
	Mesh   peer.ID
	Chain  []byte
	Region string
}

// UnmarshalCBOR implements cbor.Unmarshaler.
func (h *Hello) UnmarshalCBOR(b []byte) error {
	type plain Hello
	return protocol.DecodeGrown(b, 2, 4, (*plain)(h))
}

// maxLegacyPeers bounds each map in legacyPeers.
const maxLegacyPeers = 512

// legacyPeers tracks members that run earlier releases. The zero value is ready for concurrent use.
type legacyPeers struct {
	mu sync.Mutex
	// hangups counts how often each peer has hung up on a hello. The peer may run an earlier
	// release, or may just have been shutting down. The next dials send older hellos to find out.
	hangups map[peer.ID]int
	seen    map[peer.ID]time.Time // when each peer last proved to run an earlier release
}

// helloFor returns the form of h to send to p.
func (o *legacyPeers) helloFor(p peer.ID, h Hello) any {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch o.hangups[p] {
	case 0:
		return h
	case 1:
		return helloV2{Mesh: h.Mesh, Chain: h.Chain, Region: h.Region}
	}
	delete(o.hangups, p)
	return helloV1{Mesh: h.Mesh, Chain: h.Chain}
}

// noteHangup records that p did not answer a hello.
func (o *legacyPeers) noteHangup(p peer.ID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.hangups == nil || len(o.hangups) >= maxLegacyPeers {
		o.hangups = map[peer.ID]int{}
	}
	o.hangups[p]++
}

// noteReply records that p understood a hello.
func (o *legacyPeers) noteReply(p peer.ID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.hangups, p)
}

func (o *legacyPeers) note(p peer.ID, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.seen == nil || len(o.seen) >= maxLegacyPeers {
		o.seen = map[peer.ID]time.Time{}
	}
	o.seen[p] = now
}

// forget records that p was admitted.
func (o *legacyPeers) forget(p peer.ID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.seen, p)
}

// LegacyPeers returns the members that run an incompatible earlier release, and when each was last seen.
func (g *Gate) LegacyPeers() map[peer.ID]time.Time {
	o := &g.legacy
	o.mu.Lock()
	defer o.mu.Unlock()
	out := map[peer.ID]time.Time{}
	for p, at := range o.seen {
		if time.Since(at) < legacyTTL {
			out[p] = at
		}
	}
	return out
}

// refuseLegacy refuses a peer of an earlier release. It returns ErrOlder if the peer is a member.
func (g *Gate) refuseLegacy(p peer.ID, chain []byte) error {
	if err := g.VerifyLegacy(p, chain); err != nil {
		return err
	}
	g.legacy.note(p, time.Now())
	return ErrOlder
}
