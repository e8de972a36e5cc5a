package api

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Invitation describes a token that this node created and that is still valid.
type Invitation struct {
	ID     peer.ID   `json:"id"` // identifies the token, but cannot be used to join
	Roles  []string  `json:"roles"`
	Nodes  int       `json:"nodes"`  // how many it admits
	Joined []peer.ID `json:"joined"` // the nodes that have used it
	Made   time.Time `json:"made"`
	Until  time.Time `json:"until"`
	Person string    `json:"person,omitempty"` // see InviteOptions
}

// Admission describes a member's certificate, or its removal.
type Admission struct {
	ID        peer.ID   `json:"id"`
	Roles     []string  `json:"roles"`                // sorted; empty after a removal
	Until     time.Time `json:"until"`                // protocol.Never if the certificate renews itself
	InvitedBy peer.ID   `json:"invited_by,omitempty"` // empty for the founder
	Removed   *Removal  `json:"removed,omitempty"`
	// FormerRoles are those for which a removed member's jobs are still trusted, unless it was compromised.
	FormerRoles []string `json:"former_roles,omitempty"`
	Ownership
	Ephemeral bool `json:"ephemeral,omitempty"` // see InviteOptions
}

// Removal describes the removal of a member.
type Removal struct {
	Name        string    `json:"name"` // of the removed member
	By          peer.ID   `json:"by"`
	ByName      string    `json:"by_name"`
	At          time.Time `json:"at"`
	Compromised bool      `json:"compromised"`
}

// RemoveOptions configures the removal of a member.
type RemoveOptions struct {
	// Compromised says that the member's key may have been stolen. Nodes then reject every result that
	// it signed, at any time, and its jobs are canceled.
	Compromised bool `json:"compromised,omitempty"`
	// WithInvited also removes the members that it invited, directly or indirectly.
	WithInvited bool `json:"with_invited,omitempty"`
}

// Removed is the result of a removal or a revocation.
type Removed struct {
	Told  int       `json:"told"`   // the members that confirmed it; others learn of it when they return
	Live  int       `json:"live"`   // the members that were asked
	LetIn []peer.ID `json:"let_in"` // the members that it invited, which remain
	// Accepted lists the machines that a compromised member has accepted for a person, which remain that person's.
	Accepted []peer.ID `json:"accepted,omitempty"`
	// Jobs lists the jobs of the removed members that had not ended.
	Jobs []OrphanedJob `json:"jobs,omitempty"`
	// JobsError says why Jobs may be incomplete.
	JobsError string `json:"jobs_error,omitempty"`
	// Keys is nil unless the removal has left the voters without a quorum.
	Keys *KeyRecovery `json:"keys,omitempty"`
}

// OrphanedJob is a job whose submitter has been removed.
type OrphanedJob struct {
	Job      protocol.CID `json:"job"`
	Name     string       `json:"name"`
	Canceled bool         `json:"canceled"`
	Error    string       `json:"error,omitempty"` // why it could not be canceled
}
