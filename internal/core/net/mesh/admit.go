package mesh

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// admit checks the hello of p, and records p as a member if it is valid.
func (m *Mesh) admit(p peer.ID, h *auth.Hello) error {
	if h.Region == m.id.Region {
		if err := m.checkRoom(p); err != nil {
			return err
		}
	}
	ancestors := m.roster.NumAncestors()
	added, err := m.vouching.admit(p, h)
	if err != nil {
		m.log.Info("peer refused", "peer", p, "err", err)
		return err
	}
	if here := h.Region == m.id.Region; added && (here || m.invited(h.Chain)) {
		m.detector.Admitted(p, h.Chain, here)
	}
	if m.roster.NumAncestors() > ancestors {
		m.revoker.Forward()
	}
	m.regions.NoteContact(p, h.Region)
	m.book.SetRegion(p, h.Region)
	return nil
}

// invited reports whether this node invited the subject of a chain. When a member of another region
// connects, only its inviter needs to tell this region that the token is spent.
func (m *Mesh) invited(encoded []byte) bool {
	chain, err := protocol.DecodeChain(encoded)
	return err == nil && chain.Inviter() == m.id.ID
}

// checkAlive returns an error if the failure detector must ignore the news that p is alive.
func (m *Mesh) checkAlive(p peer.ID) error {
	if m.gate.IsOlder(p) {
		return auth.ErrOlder
	}
	return m.checkRoom(p)
}

// checkRoom returns an error that wraps ErrFull if this node's region has no room for p.
func (m *Mesh) checkRoom(p peer.ID) error {
	if state, _ := m.view.State(p); state == view.StateAlive || state == view.StateSuspect || m.view.NumUp() < m.cfg.RegionLimit {
		return nil
	}
	return fmt.Errorf("%w: the region %s has %d members already; start with another --region to join the same mesh",
		auth.ErrFull, m.id.Region, m.cfg.RegionLimit)
}

// memberUp records the addresses and region of a member that the failure detector reports as up.
func (m *Mesh) memberUp(p peer.ID, addrs []ma.Multiaddr) {
	withdrawn := m.book.Add(p, addrs, time.Now())
	m.host.Peerstore().SetAddrs(p, withdrawn, peerstore.TempAddrTTL) // otherwise they would be dialed forever
	m.host.Peerstore().AddAddrs(p, addrs, peerstore.PermanentAddrTTL)
	m.book.SetRegion(p, m.id.Region)
	m.regions.SetRegion(p, m.id.Region)
	m.dialer.Check(p)
	m.detector.Connected(p)
}

// Admitted returns all known current and removed members, sorted by ID. It includes members that
// this node has never met, but no ephemeral ones that have departed.
func (m *Mesh) Admitted() []api.Admission { return m.AdmittedSince(time.Now()) }

// Twin returns another node that runs with this node's identity, or nil.
func (m *Mesh) Twin() *api.Twin { return m.duplicates.Twin() }

// connected is the host's callback for every new connection, which has passed admission.
func (m *Mesh) connected(_ network.Network, c network.Conn) {
	p := c.RemotePeer()
	m.gate.Established(p)
	if c.Stat().Direction == network.DirInbound {
		m.accepted.Add(1)
	}
	m.revoker.Schedule(p)
	m.markSync.Schedule(p)
	m.peopleSync.Schedule(p)
	m.exits.connected(p)
	m.dialer.Connected(c)
	if m.regions.IsForeign(p) {
		m.bridge.PeerConnected(p)
		return
	}
	m.host.ConnManager().Protect(p, protectTag)
	m.view.MarkConnected(p, time.Now())
	m.dialer.Check(p)
	m.detector.Connected(p)
	m.gossip.Repeat()
}

func (m *Mesh) disconnected(n network.Network, c network.Conn) {
	p := c.RemotePeer()
	if n.Connectedness(p) == network.Connected {
		return
	}
	m.noteDisconnected(c)
	if m.regions.IsForeign(p) {
		m.bridge.PeerDisconnected(p)
		if m.bridge.IsLastContact(p) {
			m.dialer.Lost(c)
		}
		return
	}
	m.dialer.Lost(c)
	m.detector.Disconnected(p)
}

// refused handles a member's refusal of this node. A joining node gives up, and an established one
// continues with the other members. A member of an earlier release ends a join only if it is the inviter.
// The same holds for a member that finds a token expired: its clock may be fast, or it may not know the inviter.
func (m *Mesh) refused(err error) {
	refusal, isRefusal := errors.AsType[*auth.RefusedError](err)
	inviterEndsJoin := isRefusal && m.isJoining() && refusal.By == m.id.Chain.Inviter()
	if errors.Is(err, auth.ErrOlder) && !inviterEndsJoin {
		return // noteOlder has logged it
	}
	othersMayAdmit := m.isWrongBootstrap(err) || errors.Is(err, auth.ErrUnvouched) && !inviterEndsJoin
	if m.isJoining() && !othersMayAdmit {
		m.fail(fmt.Errorf("joining the mesh %s: %w", m.id.Mesh, err))
		return
	}
	m.log.Warn("a member refuses this node", "err", err)
}

// refusedInbound handles a refusal by a member that dialed this node. An established node ignores it,
// because it gets the same answer when it dials that member.
func (m *Mesh) refusedInbound(err error) {
	if m.isJoining() {
		m.refused(err)
	}
}

// rejectedInbound handles this node's refusal of a peer that dialed it. If that peer has used a joining
// node's token, it would have refused this node in turn.
func (m *Mesh) rejectedInbound(p peer.ID, err error) {
	m.noteRejected(p, err)
	if errors.Is(err, auth.ErrSpent) {
		m.refusedInbound(err)
	}
}

// isJoining reports whether no member has admitted this node yet.
func (m *Mesh) isJoining() bool { return m.id.Newcomer && !m.joined.Load() }

// isWrongBootstrap reports whether err came from a node of another mesh at a bootstrap address.
// That is no reason to give up on the token's mesh.
func (m *Mesh) isWrongBootstrap(err error) bool {
	var refused *auth.RefusedError
	return errors.As(err, &refused) && errors.Is(refused.Reason, protocol.ErrWrongMesh) &&
		slices.ContainsFunc(m.cfg.Bootstrap, func(text string) bool {
			info, err := ParseBootstrap(text)
			return err == nil && info.ID == refused.By
		})
}
