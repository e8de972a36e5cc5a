package auth

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// A mesh mixes this release and the two before it. Nodes of earlier releases are not admitted, so they
// run as another half of the mesh, as in a partition, and each upgraded node changes sides. Both halves
// report which nodes need the upgrade. The first releases send a shorter hello and hang up on a longer
// one. The later ones are found by a probe.

// OldestRelease is the oldest release that may share a mesh with this one.
const OldestRelease = "0.4.0"

// ProtocolVersion counts the protocol changes after which nodes cannot work with all earlier ones:
//
//  1. All tasks of a job have the same coordinators.
//  2. Paths carry version vectors, which earlier nodes would strip when they repair an entry.
//  3. Releases before OldestRelease are refused.
const ProtocolVersion = 3

// probedVersion is the lowest version that is admitted. Only a probe tells whether its release is supported.
const probedVersion = 2

// ErrOlder is returned by a handshake between an earlier release and this one.
var ErrOlder = errors.New("earlier and later releases of meshnode do not mix: update the earlier one")

// errUnsupported is ErrOlder for a peer that has failed the probe. That peer's user reads the text.
var errUnsupported = fmt.Errorf("%w. The refused node runs a release before %s; replace its binary, "+
	"and start it with the same directory, which needs no new token", ErrOlder, OldestRelease)

// refusedAsOlder returns the error of a dial to a member of an earlier release.
func refusedAsOlder(p peer.ID) error {
	text := "it runs a release of meshnode before " + OldestRelease + ", which cannot share a mesh with this one: update it there"
	return &RefusedError{By: p, Reason: ErrOlder, Text: text}
}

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
	seen    map[peer.ID]legacyPeer
}

// legacyPeer is what is known of a member that runs an earlier release.
type legacyPeer struct {
	at time.Time // when it was last refused
	// proven is false if the peer has only dialed with a short hello, as a current node does after a hangup.
	proven  bool
	process string // the one that was refused; see peerConn
}

func (l legacyPeer) isRecent() bool { return time.Since(l.at) < legacyTTL }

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

// note records a refusal of p, and returns what was known before. A refusal that proves nothing keeps an
// earlier proof.
func (o *legacyPeers) note(p peer.ID, l legacyPeer) (before legacyPeer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	before = o.seen[p]
	if o.seen == nil || len(o.seen) >= maxLegacyPeers {
		o.seen = map[peer.ID]legacyPeer{}
	}
	if !l.proven {
		l.proven, l.process = before.proven, before.process
	}
	o.seen[p] = l
	return before
}

func (o *legacyPeers) of(p peer.ID) legacyPeer {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.seen[p]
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
	for p, l := range o.seen {
		if l.isRecent() {
			out[p] = l.at
		}
	}
	return out
}

// IsOlder reports whether p has recently proved to run an earlier release, and has not been admitted since.
func (g *Gate) IsOlder(p peer.ID) bool {
	l := g.legacy.of(p)
	return l.proven && l.isRecent()
}

// noteOlder records that a process of p has proved to run an earlier release.
func (g *Gate) noteOlder(p peer.ID, process string) {
	before := g.legacy.note(p, legacyPeer{at: time.Now(), proven: true, process: process})
	if g.Older != nil {
		g.Older(p, !before.proven)
	}
}

// hasFailedProbe reports whether this very process of p is known to be unsupported. A new process may
// have a new binary, and is probed again.
func (g *Gate) hasFailedProbe(p peer.ID, process string) bool {
	return process != "" && g.legacy.of(p).process == process
}

// refuseLegacy refuses a peer of an earlier release. It returns ErrOlder if the peer is a member.
func (g *Gate) refuseLegacy(p peer.ID, chain []byte) error {
	if err := g.VerifyLegacy(p, chain); err != nil {
		return err
	}
	g.legacy.note(p, legacyPeer{at: time.Now()})
	return ErrOlder
}
