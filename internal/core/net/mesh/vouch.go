package mesh

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
)

// vouchTimeout bounds the questions about an unknown peer during its handshake.
const vouchTimeout = 3 * time.Second

// vouching decides whether anyone has vouched for a peer whose token has expired.
type vouching struct {
	mesh  *Mesh
	named sync.Map // the set of peers that the user has passed to Connect
}

// admit adds the chain in the hello of p to the roster. If p is unknown and its token has expired, another member must
// know it; see auth.ErrUnvouched.
func (v *vouching) admit(p peer.ID, h *auth.Hello) (added bool, err error) {
	m := v.mesh
	added, err = m.roster.AdmitHello(p, h, v.isIntroduced(p), m.cfg.Clock())
	unknown, isUnvouched := errors.AsType[*auth.UnvouchedError](err)
	if !isUnvouched {
		return added, err
	}
	v.askAbout(unknown.Member, h.Region)
	return m.roster.AdmitHello(p, h, v.isIntroduced(p), m.cfg.Clock())
}

// isIntroduced reports whether a member, this node's token or its user has named p. Only those fill the address book.
//
// A node that is joining knows no member yet, and any member may have to dial it. It takes each peer's word, unless it
// advertises itself to strangers.
func (v *vouching) isIntroduced(p peer.ID) bool {
	m := v.mesh
	_, isNamedByUser := v.named.Load(p)
	takesAnyWord := m.isJoining() && !m.cfg.MDNS
	return isNamedByUser || m.book.Has(p) || takesAnyWord
}

// askAbout fetches the chain of a member from a neighbor, or else from the region that the peer has named.
func (v *vouching) askAbout(member peer.ID, region string) {
	m := v.mesh
	ctx, cancel := context.WithTimeout(context.Background(), vouchTimeout)
	defer cancel()
	var err error
	if neighbor := m.randomNeighbor(); neighbor != "" {
		err = m.FetchChains(ctx, neighbor, []peer.ID{member})
	}
	if region != m.id.Region && !m.roster.IsMember(member) {
		_, err = m.FetchRegion(ctx, region)
	}
	if err != nil {
		m.log.Debug("failed to ask about an unknown peer", "peer", member, "err", err)
	}
}
