package mesh

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
)

// LegacyMembers returns the members that run an incompatible earlier release, and when each was last seen.
func (m *Mesh) LegacyMembers() map[peer.ID]time.Time { return m.gate.LegacyPeers() }

// noteOlder is the gate's callback for a member of an unsupported release. Members of 0.6.0 may still admit it, and
// gossip that it is alive, so it is taken out of the live set here, and kept out by checkAlive.
func (m *Mesh) noteOlder(p peer.ID, first bool) {
	m.view.MarkDown(p, time.Now())
	if first {
		m.log.Warn("refusing a member that runs a release before "+auth.OldestRelease+"; update meshnode there, and it rejoins",
			"peer", p, "name", m.LastName(p))
	}
}
