package mesh

import (
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// The gate refuses every connection to a node of an unsupported release. But members of 0.4.0 and
// 0.5.0 still admit such a node, and gossip that it is alive. This file keeps it out of the live set
// all the same.

// LegacyMembers returns the members that run an incompatible earlier release, and when each was last seen.
func (m *Mesh) LegacyMembers() map[peer.ID]time.Time { return m.gate.LegacyPeers() }

// refusedOlder is the gate's callback for a member of an unsupported release.
func (m *Mesh) refusedOlder(p peer.ID, first bool) {
	m.view.MarkDown(p, time.Now())
	if first {
		m.log.Warn("refusing a member that runs a release before "+auth.OldestRelease+"; update meshnode there, and it rejoins",
			"peer", p, "name", m.LastName(p))
	}
}

// checkAlive returns an error if the failure detector must ignore the news that p is alive.
func (m *Mesh) checkAlive(p peer.ID) error {
	if m.gate.IsOlder(p) {
		return auth.ErrOlder
	}
	return m.checkRoom(p)
}

// mayBeOlder reports whether p is known only by gossip, and has a version like those of the unsupported
// releases. That is no proof, because a program that embeds a node can set any version.
func (m *Mesh) mayBeOlder(p peer.ID, meta view.Meta) bool {
	if meta.Version == m.cfg.Version {
		return false
	}
	unnumbered := meta.Version == "devel" || strings.HasPrefix(meta.Version, "v0.0.0-") // the releases before 0.2.0
	looksOlder := unnumbered || slices.Contains([]string{"0.2.0", "0.3.0"}, meta.Version)
	return looksOlder && !m.Connected(p)
}
