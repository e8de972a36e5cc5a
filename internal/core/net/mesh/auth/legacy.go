package auth

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// A mesh mixes this release only with the one before it. Nodes of earlier releases are not admitted, so they
// run as another half of the mesh, as in a partition, and each upgraded node changes sides. Both halves
// report which nodes need the upgrade.

// OldestRelease is the oldest release that may share a mesh with this one.
const OldestRelease = "0.6.0"

// ProtocolVersion is the version in a hello, and OldestVersion that of OldestRelease. A peer with a lower one is refused.
const (
	ProtocolVersion = 4
	OldestVersion   = 3
)

// ErrOlder is returned by a handshake between an earlier release and this one.
var ErrOlder = errors.New("earlier and later releases of meshnode do not mix: update the earlier one")

// errUnsupported refuses a member of an earlier release. That member's user reads the text.
var errUnsupported = fmt.Errorf("%w. The refused node runs a release before %s; replace its binary, "+
	"and start it with the same directory, which needs no new token", ErrOlder, OldestRelease)

// errNoVersion refuses a hello without a version. That proves nothing about the peer: after a hangup, 0.6.0
// sends such a hello to look for the first releases, and dials again if the answer is codeOlder.
var errNoVersion = fmt.Errorf("the hello has no version: %w", errUnsupported)

// refusedAsOlder returns the error of a dial to a member of an earlier release.
func refusedAsOlder(p peer.ID) error {
	text := "it runs a release of meshnode before " + OldestRelease + ", which cannot share a mesh with this one: update it there"
	return &RefusedError{By: p, Reason: ErrOlder, Text: text}
}

// legacyTTL is how long a member stays listed as running an earlier release. It is dialed more
// often than that.
const legacyTTL = 10 * time.Minute

// UnmarshalCBOR implements cbor.Unmarshaler. It also reads a hello without a version.
func (h *Hello) UnmarshalCBOR(b []byte) error {
	type plain Hello
	return protocol.DecodeGrown(b, 2, 4, (*plain)(h))
}

// maxLegacyPeers bounds legacyPeers.
const maxLegacyPeers = 512

// legacyPeers tracks members that run earlier releases. The zero value is ready for concurrent use.
type legacyPeers struct {
	mu      sync.Mutex
	refused map[peer.ID]time.Time // when each was last refused
}

// note records a refusal of p, and reports whether it is the first.
func (o *legacyPeers) note(p peer.ID) (first bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, isKnown := o.refused[p]
	if o.refused == nil || len(o.refused) >= maxLegacyPeers {
		o.refused = map[peer.ID]time.Time{}
	}
	o.refused[p] = time.Now()
	return !isKnown
}

// forget records that p was admitted.
func (o *legacyPeers) forget(p peer.ID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.refused, p)
}

// LegacyPeers returns the members that run an incompatible earlier release, and when each was last seen.
func (g *Gate) LegacyPeers() map[peer.ID]time.Time {
	o := &g.legacy
	o.mu.Lock()
	defer o.mu.Unlock()
	out := map[peer.ID]time.Time{}
	for p, at := range o.refused {
		if time.Since(at) < legacyTTL {
			out[p] = at
		}
	}
	return out
}

// IsOlder reports whether p was recently refused for its release, and has not been admitted since.
func (g *Gate) IsOlder(p peer.ID) bool {
	o := &g.legacy
	o.mu.Lock()
	defer o.mu.Unlock()
	at, isKnown := o.refused[p]
	return isKnown && time.Since(at) < legacyTTL
}

// checkRelease returns errUnsupported if the hello of a member comes from an earlier release.
func (g *Gate) checkRelease(p peer.ID, h *Hello) error {
	if h.Version >= OldestVersion {
		g.legacy.forget(p)
		return nil
	}
	first := g.legacy.note(p)
	if g.Older != nil {
		g.Older(p, first)
	}
	return errUnsupported
}

// errUpgraded is read by the user of the refused node.
var errUpgraded = errors.New("all members run a release after " + OldestRelease +
	", so a storing node of that release cannot join any more; update meshnode on it, and join again with the same token")

// checkNewcomer keeps storing nodes of OldestRelease out of a region that has voters. They cannot reach the voters, and
// would keep a second set of keys among themselves.
func (g *Gate) checkNewcomer(p peer.ID, h *Hello) error {
	isOldNewcomer := h.Version == OldestVersion && h.Region == g.Self.Region && !g.Roster.IsMember(p)
	if !isOldNewcomer || g.HasVoters == nil || !g.HasVoters() {
		return nil
	}
	chain, err := protocol.DecodeChain(h.Chain)
	if err != nil {
		return nil // Admit explains that
	}
	if roles, _ := chain.VerifyOwn(h.Mesh, p, g.Roster.Clock()); slices.Contains(roles, protocol.RoleStore) {
		return errUpgraded
	}
	return nil
}
