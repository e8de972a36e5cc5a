package mesh

import (
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/protocol"
)

// errUpgraded is read by the user of the refused node.
var errUpgraded = errors.New("all members run a release after " + auth.OldestRelease +
	", so a storing node of that release cannot join any more; update meshnode on it, and join again with the same token")

// checkNewcomer keeps storing nodes of the previous release out of a region that has voters. They cannot reach the voters,
// and would keep a second set of keys among themselves.
func (m *Mesh) checkNewcomer(p peer.ID, h *auth.Hello) error {
	if h.Version != auth.OldestVersion || m.roster.IsMember(p) || m.cfg.HasVoters == nil || !m.cfg.HasVoters() {
		return nil
	}
	chain, err := protocol.DecodeChain(h.Chain)
	if err != nil {
		return nil // the admission explains that
	}
	if roles, _ := chain.VerifyOwn(m.id.Mesh, p, m.cfg.Clock()); slices.Contains(roles, protocol.RoleStore) {
		return errUpgraded
	}
	return nil
}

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
