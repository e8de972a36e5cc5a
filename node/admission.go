package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/mesh"
	"github.com/meshnode/meshnode/protocol"
)

// Admission is what lets a node into the mesh, its certificate, or how it was removed.
type Admission struct {
	ID        peer.ID   `json:"id"`
	Roles     []string  `json:"roles"` // sorted; none of one that was removed
	Until     time.Time `json:"until"`
	InvitedBy peer.ID   `json:"invited_by,omitempty"` // none of the founder
	Removed   *Removal  `json:"removed,omitempty"`
}

// Removal is how a member was removed.
type Removal struct {
	Name        string    `json:"name"` // that it had
	By          peer.ID   `json:"by"`
	ByName      string    `json:"by_name"`
	At          time.Time `json:"at"`
	Compromised bool      `json:"compromised"`
}

// Admitted are all who may be in the mesh, whether or not they are up, and those who were
// removed from it, as far as this node has heard, by ID.
func (n *Node) Admitted() []Admission {
	all := n.mesh.Admitted()
	out := make([]Admission, len(all))
	for i, a := range all {
		out[i] = Admission{ID: a.ID, Roles: a.Roles, Until: a.Until.UTC(), InvitedBy: a.Inviter}
		if o := a.Out; o != nil {
			out[i].Roles = []string{}
			out[i].Removed = &Removal{Name: o.Name, By: o.By, ByName: o.ByName, At: o.At.UTC(), Compromised: o.Compromised}
		}
	}
	return out
}

// RemoveOptions say what else a removal does.
type RemoveOptions struct {
	// Compromised says that the member's key may be in other hands: results that it has
	// signed, whenever that was, no longer count where they are brought.
	Compromised bool `json:"compromised,omitempty"`
	// WithInvited removes whom it has let in, too, and whom those have.
	WithInvited bool `json:"with_invited,omitempty"`
}

// Removed is what came of a removal.
type Removed struct {
	Told  int       `json:"told"`   // connected members that have it; others hear of it when they are back
	Live  int       `json:"live"`   // of so many
	LetIn []peer.ID `json:"let_in"` // whom it had let in, and who stay members
}

// RemoveMember puts a member out of the mesh for good: every member closes its connection
// to it and refuses it from then on. It needs the role admin. It fails with ErrNotAdmin, with
// ErrInput for this node itself and for who never was a member, and with ErrRemoved for one that is out.
func (n *Node) RemoveMember(ctx context.Context, id peer.ID, o RemoveOptions) (Removed, error) {
	return removedBy(n.mesh.Remove(ctx, id, o.Compromised, o.WithInvited))
}

func removedBy(r mesh.Removal, err error) (Removed, error) {
	switch {
	case errors.Is(err, mesh.ErrStranger), errors.Is(err, mesh.ErrOneself), errors.Is(err, mesh.ErrNoInvitation):
		err = fmt.Errorf("%w: %w", ErrInput, err)
	}
	if err != nil {
		return Removed{}, err
	}
	return Removed{Told: r.Told, Live: r.Live, LetIn: append([]peer.ID{}, r.LetIn...)}, nil
}

// Invite makes a token that admits one node to the mesh, or as many as o says. It needs the
// admin role. It fails with ErrNotAdmin, and with ErrInput for options that mean nothing.
func (n *Node) Invite(o InviteOptions) (string, error) {
	if err := n.over(); err != nil {
		return "", err
	}
	if o.Nodes < 0 || o.Nodes > protocol.MaxInvited || o.For < 0 || o.For > protocol.MaxInviteValidity {
		return "", fmt.Errorf("%w: a token for %d nodes and %s: at most %d and %s", ErrInput, o.Nodes, o.For, protocol.MaxInvited, protocol.MaxInviteValidity)
	}
	return n.mesh.InviteSeveral(cmp.Or(o.Nodes, 1), o.Roles, o.For)
}

// Invitation is a token that this node has made and that still lets somebody in.
type Invitation struct {
	ID     peer.ID   `json:"id"` // names it; nobody gets in with that
	Roles  []string  `json:"roles"`
	Nodes  int       `json:"nodes"`  // that it lets in
	Joined []peer.ID `json:"joined"` // with it
	Made   time.Time `json:"made"`
	Until  time.Time `json:"until"`
}

// Invitations are the tokens that this node has made and that still let somebody in, the
// oldest first.
func (n *Node) Invitations() ([]Invitation, error) {
	all, used, err := n.mesh.Invitations()
	out := make([]Invitation, len(all))
	for i, x := range all {
		out[i] = Invitation{
			ID: x.Key, Roles: x.Roles, Nodes: x.Nodes, Joined: append([]peer.ID{}, used[x.Key]...),
			Made: time.Unix(x.Made, 0).UTC(), Until: time.Unix(x.Until, 0).UTC(),
		}
	}
	return out, err
}

// Revoke takes a token back that this node has made. Who has joined with it stays a member.
// It fails with ErrInput when there is no such token, and with ErrNotAdmin.
func (n *Node) Revoke(ctx context.Context, invitation peer.ID) (Removed, error) {
	return removedBy(n.mesh.TakeBack(ctx, invitation))
}

// TokenID is the ID of the invitation that a token was made for; false for what is no token.
func TokenID(token string) (peer.ID, bool) {
	t, err := protocol.ParseToken(token)
	if err != nil {
		return "", false
	}
	id, err := t.Chain.Subject()
	return id, err == nil
}
