package mesh

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

const (
	defaultInvite = 24 * time.Hour
	// inviteOthers is how many other members a token names, so that it works when the inviter is
	// offline.
	inviteOthers = 2
)

// Invite returns a token that admits the given number of nodes. Without roles it grants all
// of this node's roles, and a validity of zero means one day. If this node may not invite, the error
// wraps protocol.ErrNotAdmin and names the members that may.
func (m *Mesh) Invite(terms protocol.Terms, nodes int, roles []string, valid time.Duration) (string, error) {
	if len(roles) == 0 {
		roles = m.Roles(m.id.ID)
	}
	valid = cmp.Or(valid, defaultInvite)
	addrs := m.OfferedAddrs()
	if len(m.host.Network().ListenAddresses()) == 0 {
		return "", errors.New("inviting: this node is not listening yet, so other nodes could not reach it")
	}
	others := 0
	for _, other := range m.Members() {
		dialable := other.State == view.StateAlive && len(other.Addrs) > 0
		if !other.Self && dialable && others < inviteOthers {
			best := link.FirstOfEachFamily(m.view.AddrsOf(other.ID))
			addrs = append(addrs, link.WithID(best, other.ID)...)
			others++
		}
	}
	addrs = append(addrs, m.publicContact(addrs)...)
	now := time.Now()
	token, err := terms.NewToken(nodes, m.id.Chain, m.id.Key, addrs, roles, now, now.Add(valid))
	if errors.Is(err, protocol.ErrNotAdmin) {
		return "", fmt.Errorf("%w; %s", err, m.describeAdmins())
	}
	if err != nil {
		return "", err
	}
	token.Region = m.id.Region
	if err := m.tokens.Add(token, roles, nodes, now); err != nil {
		return "", fmt.Errorf("inviting: %w", err)
	}
	if terms.Person != "" {
		key, _ := token.Chain.Subject() // a new chain is well-formed
		if err := m.people.AcceptToken(key, terms.Person); err != nil {
			return "", fmt.Errorf("inviting: %w", err)
		}
	}
	return token.String(), nil
}

// publicContact returns the public address of a member in any region that this node has dialed, unless
// listed has it. That may be the only way in if this node's whole site is behind a NAT.
func (m *Mesh) publicContact(listed []string) []string {
	for _, c := range m.host.Network().Conns() {
		at := c.RemoteMultiaddr()
		dialed := c.Stat().Direction == network.DirOutbound && !link.IsRelayed(at)
		advertised := slices.ContainsFunc(m.host.Peerstore().Addrs(c.RemotePeer()), at.Equal) // a punched hole is not
		if !dialed || !advertised || !manet.IsPublicAddr(at) {
			continue
		}
		return slices.DeleteFunc(link.WithID([]ma.Multiaddr{at}, c.RemotePeer()), func(a string) bool { return slices.Contains(listed, a) })
	}
	return nil
}

// describeAdmins names the known live members that may invite.
func (m *Mesh) describeAdmins() string {
	const limit = 5
	var may []string
	for _, other := range m.Members() {
		if !other.Self && other.State == view.StateAlive && slices.Contains(m.Roles(other.ID), protocol.RoleAdmin) {
			id := other.ID.String()
			may = append(may, fmt.Sprintf("%q (%s)", other.Name, id[max(0, len(id)-8):]))
		}
	}
	if len(may) == 0 {
		return "no live member of its region " + m.id.Region + " may"
	}
	return "of the live members these may: " + quantity.JoinUpTo(may, ", ", limit)
}

// Invitations returns this node's tokens that can still admit a node, oldest first. used maps each
// token's key to the nodes that have joined with it.
func (m *Mesh) Invitations() (all []auth.Invitation, used map[peer.ID][]peer.ID, err error) {
	return m.tokens.Active()
}
