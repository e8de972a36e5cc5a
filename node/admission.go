package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/protocol"
)

// InviteOptions restricts an invitation. The zero value selects the defaults. See [api.InviteOptions].
type InviteOptions = api.InviteOptions

// Invite creates a token that admits one node to the mesh, or o.Nodes of them. It fails with
// ErrNotAdmin and ErrInput, and for a person with ErrOldMembers.
func (n *Node) Invite(o InviteOptions) (string, error) {
	return n.core.Invite(o)
}

// Invitation describes a token that this node created and that is still valid. See [api.Invitation].
type Invitation = api.Invitation

// Invitations returns the valid tokens that this node created, oldest first.
func (n *Node) Invitations() ([]Invitation, error) {
	all, used, err := n.core.Mesh.Invitations()
	out := make([]Invitation, len(all))
	for i, x := range all {
		out[i] = Invitation{
			ID: x.Key, Roles: x.Roles, Nodes: x.Nodes, Joined: nonNil(used[x.Key]),
			Made: time.Unix(x.Made, 0).UTC(), Until: time.Unix(x.Until, 0).UTC(),
			Person: n.core.Mesh.People().PersonOfToken(x.Key, n.ID()),
		}
	}
	return out, err
}

// Revoke invalidates a token that this node created. Nodes that joined with it remain members. It
// fails with ErrNotAdmin, and with ErrInput if there is no such token.
func (n *Node) Revoke(ctx context.Context, invitation peer.ID) (Removed, error) {
	return removalResult(n.core.Mesh.RevokeToken(ctx, invitation))
}

// TokenID returns the ID of a token's invitation. It reports false if the token is malformed.
func TokenID(token string) (peer.ID, bool) { return protocol.TokenID(token) }

// Admission describes a member's certificate, or its removal. See [api.Admission].
type Admission = api.Admission

// Removal describes the removal of a member. See [api.Removal].
type Removal = api.Removal

// Admitted returns all known members, online or not, and all removed ones, sorted by ID.
func (n *Node) Admitted() []Admission {
	members := n.core.Mesh.Admitted()
	for i, m := range members {
		if m.Removed != nil {
			members[i].FormerRoles = n.core.Mesh.SignedRoles(m.ID)
		}
	}
	return members
}

// RemoveOptions configures the removal of a member. See [api.RemoveOptions].
type RemoveOptions = api.RemoveOptions

// Removed is the result of a removal or a revocation. See [api.Removed].
type Removed = api.Removed

// RemoveMember permanently removes a member. Every other member disconnects from it and refuses it
// from then on. Its jobs go on unless it was compromised, and the result lists them. RemoveMember fails with
// ErrNotAdmin, with ErrInput for this node or a non-member, and with ErrRemoved if the member was already removed.
func (n *Node) RemoveMember(ctx context.Context, id peer.ID, o RemoveOptions) (Removed, error) {
	members, recovery := n.removedMembers(), n.core.Keys.Recovery(ctx)
	r, err := removalResult(n.core.Mesh.Remove(ctx, id, o.Compromised, o.WithInvited))
	if err != nil {
		return r, err
	}
	r.Keys = recovery()
	members = append(slices.DeleteFunc(n.removedMembers(), func(m peer.ID) bool { return slices.Contains(members, m) }), id)
	query := JobQuery{States: []string{jobquery.Open}}
	if len(members) == 1 { // which spares a list of the others' backlog
		query.Submitter = id
	}
	list, err := n.FindJobs(ctx, query)
	if err := cmp.Or(err, jobquery.CheckWhole(list)); err != nil {
		r.JobsError = err.Error()
	}
	for _, job := range list.Jobs {
		if !slices.Contains(members, job.Submitter) {
			continue
		}
		orphan := api.OrphanedJob{Job: job.Job, Name: job.Name}
		if o.Compromised {
			switch err := n.Cancel(ctx, job.Job); {
			case errors.Is(err, api.ErrEnded):
				continue
			case err != nil:
				orphan.Error = err.Error()
			default:
				orphan.Canceled = true
			}
		}
		r.Jobs = append(r.Jobs, orphan)
	}
	return r, nil
}

func (n *Node) removedMembers() (ids []peer.ID) {
	for _, m := range n.Admitted() {
		if m.Removed != nil {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func removalResult(r Removed, err error) (Removed, error) {
	if errors.Is(err, mesh.ErrUnknownMember) || errors.Is(err, mesh.ErrRemoveSelf) || errors.Is(err, mesh.ErrNoInvitation) {
		err = fmt.Errorf("%w: %w", ErrInput, err)
	}
	if err != nil {
		return Removed{}, err
	}
	r.LetIn = nonNil(r.LetIn)
	return r, nil
}

// nonNil makes a list encode as [] instead of null.
func nonNil[T any](list []T) []T { return append([]T{}, list...) }
