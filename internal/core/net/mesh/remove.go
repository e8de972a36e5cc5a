package mesh

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/protocol"
)

var (
	// ErrUnknownMember is returned when the node to remove is not known to have been a member.
	ErrUnknownMember = errors.New("not known as a member of this mesh")
	// ErrNoInvitation is returned for a token that this node did not issue or that is no longer
	// valid.
	ErrNoInvitation = errors.New("no such valid token was issued by this node")
	// ErrRemoveSelf is returned when a node tries to remove itself.
	ErrRemoveSelf = errors.New("a node cannot remove itself: drain it, or remove it at another member")
)

func (m *Mesh) mayRemove() error {
	if !slices.Contains(m.Roles(m.id.ID), protocol.RoleAdmin) {
		return cause.Reword(protocol.ErrNotAdmin,
			"this node may not remove members or revoke tokens: it lacks the role admin; "+m.describeAdmins())
	}
	return nil
}

// Remove removes p from the mesh permanently. The nodes that p invited remain members unless
// withInvited is set. compromised means that someone else may have p's key. Remove fails with
// ErrUnknownMember, ErrRemoveSelf, protocol.ErrNotAdmin or protocol.ErrRemoved.
func (m *Mesh) Remove(ctx context.Context, p peer.ID, compromised, withInvited bool) (api.Removed, error) {
	if err := m.mayRemove(); err != nil {
		return api.Removed{}, err
	}
	if p == m.id.ID {
		return api.Removed{}, ErrRemoveSelf
	}
	m.fetchAllRegions(ctx)
	invited, founder, known := m.roster.InvitedBy(p, m.id.Mesh)
	if !known {
		return api.Removed{}, fmt.Errorf("%w: %s", ErrUnknownMember, p)
	}
	if out := m.roster.RemovalOf(p); out != nil && !compromised && !withInvited {
		return api.Removed{}, out
	}
	stay := invited // one that was removed remains so, but the nodes that it invited depend on it
	if withInvited {
		stay = nil
		if m.roster.IsInviterOfSelf(p) {
			return api.Removed{}, fmt.Errorf("%s invited this node or one of its inviters: remove it without the nodes that it invited", p)
		}
	}
	name := strings.ToValidUTF8(m.LastName(p), "")
	m.syncPeople(ctx)
	statements, accepted := m.People().InEffect(p)
	r := protocol.Removal{Subject: p, Name: name, Compromised: compromised, At: m.cfg.Clock().Unix(), Stay: auth.StayWith(stay, statements)}
	all := []protocol.Removal{r}
	if founder { // the founder also holds the mesh key
		r.Subject, r.Key, r.Stay = m.id.Mesh, true, []peer.ID{p}
		all = append(all, r)
	}
	confirmed, live, err := m.publish(ctx, all)
	removed := api.Removed{Told: confirmed, Live: live, LetIn: slices.DeleteFunc(slices.Clone(stay), m.isRemoved)}
	if compromised {
		removed.Accepted = slices.DeleteFunc(accepted, m.isRemoved)
	}
	return removed, err
}

// RevokeToken revokes the token with the given key. Nodes that have already used it remain members. It
// fails with ErrNoInvitation unless this node issued the token.
func (m *Mesh) RevokeToken(ctx context.Context, key peer.ID) (api.Removed, error) {
	if err := m.mayRemove(); err != nil {
		return api.Removed{}, err
	}
	made, _, err := m.Invitations()
	if err != nil {
		return api.Removed{}, err
	}
	if !slices.ContainsFunc(made, func(i auth.Invitation) bool { return i.Key == key }) {
		return api.Removed{}, fmt.Errorf("%w: %s", ErrNoInvitation, key)
	}
	m.fetchAllRegions(ctx)
	stay := m.roster.UsersOf(key)
	confirmed, live, err := m.publish(ctx, []protocol.Removal{{Subject: key, Key: true, At: m.cfg.Clock().Unix(), Stay: stay}})
	return api.Removed{Told: confirmed, Live: live, LetIn: stay}, err
}

// publish signs revocations, enforces them locally and sends them to all connected members.
func (m *Mesh) publish(ctx context.Context, all []protocol.Removal) (confirmed, live int, err error) {
	for _, r := range all {
		r.ByName = strings.ToValidUTF8(m.cfg.Name, "")
		signed, err := m.id.Chain.Remove(m.id.Key, r)
		if err == nil {
			_, err = m.roster.Remove(signed, m.cfg.Clock())
		}
		if err != nil {
			return 0, 0, fmt.Errorf("removing %s: %w", r.Subject, err)
		}
	}
	m.enforceRemovals()
	peers := slices.DeleteFunc(m.host.Network().Peers(), func(p peer.ID) bool { return !m.roster.IsMember(p) })
	return m.revoker.Broadcast(ctx, peers), len(peers), nil
}

// fetchAllRegions learns the members of the other regions. A node that a removed member invited can
// stay only if it is known here.
func (m *Mesh) fetchAllRegions(ctx context.Context) {
	regions := m.regions.Names()
	fanout.Each(len(regions), regions, func(_ int, region string) {
		if _, err := m.FetchRegion(ctx, region); err != nil {
			m.log.Warn("failed to fetch a region's members; those invited by the removed member will need a new token", "region", region, "err", err)
		}
	})
}

// enforceRemovals saves the revocations and disconnects the removed members. It stops this node if
// it is one of them.
func (m *Mesh) enforceRemovals() {
	durable := !m.cfg.Volatile // a removed member cannot present its chain again, so that is saved too
	if err := errors.Join(m.roster.SaveRemovals(m.dir, durable), m.roster.Save(m.dir, durable)); err != nil {
		m.log.Error("failed to save revocations; the node will fetch them from others after its next start", "err", err)
	}
	if out := m.roster.RemovalOf(m.id.ID); out != nil {
		m.fail(out)
		return
	}
	m.refreshPeople()
	m.view.Refresh(time.Now())
	m.view.Notify() // repair stops waiting for a removed member, even one that was already offline
	for _, p := range m.host.Network().Peers() {
		if out := m.roster.RemovalOf(p); out != nil {
			if out.By != m.id.ID {
				m.log.Warn("a member was removed from the mesh", "peer", p, "by", out.By, "by_name", out.ByName)
			}
			_ = m.host.Network().ClosePeer(p) // it will redial and learn why it is refused
		}
	}
}

// PastRoles returns every role that p is known to have or to have had, even if it was compromised.
func (m *Mesh) PastRoles(p peer.ID) []string { return m.roster.PastRoles(p) }

// Revoked reports whether p is known to be removed, and whether its key may be stolen.
func (m *Mesh) Revoked(p peer.ID) (removed, compromised bool) { return m.roster.Revoked(p) }

// Removals returns the number of known removals and revocations of tokens, which only grows.
func (m *Mesh) Removals() int { return m.roster.Removals() }
