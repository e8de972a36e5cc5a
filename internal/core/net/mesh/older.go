package mesh

import (
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// LegacyMembers returns the members that run an incompatible earlier release, and when each was last seen.
func (m *Mesh) LegacyMembers() map[peer.ID]time.Time { return m.gate.LegacyPeers() }

// olderMembers keeps the members of unsupported releases out of the live set. The gate refuses every
// connection to them, but members of 0.4.0 and 0.5.0 still admit them, and gossip that they are alive.
type olderMembers struct{ mesh *Mesh }

// refused is the gate's callback for a member of an unsupported release.
func (o olderMembers) refused(p peer.ID, first bool) {
	o.mesh.view.MarkDown(p, time.Now())
	if first {
		o.mesh.log.Warn("refusing a member that runs a release before "+auth.OldestRelease+"; update meshnode there, and it rejoins",
			"peer", p, "name", o.mesh.LastName(p))
	}
}

// mayInclude reports whether p is known only by gossip, and has a version like those of the unsupported
// releases. That is no proof, because a program that embeds a node can set any version.
func (o olderMembers) mayInclude(p peer.ID, meta view.Meta) bool {
	if meta.Version == o.mesh.cfg.Version {
		return false
	}
	unnumbered := meta.Version == "devel" || strings.HasPrefix(meta.Version, "v0.0.0-") // the releases before 0.2.0
	looksOlder := unnumbered || slices.Contains([]string{"0.2.0", "0.3.0"}, meta.Version)
	return looksOlder && !o.mesh.Connected(p)
}
