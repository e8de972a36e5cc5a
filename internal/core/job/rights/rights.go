// Package rights decides what a member may do in the tasks of a job, from the job's signed manifest and the
// members' owners.
//
// Its functions do no I/O, and are safe for concurrent use.
package rights

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// MaxShares limits the members that a job names.
const MaxShares = 256

// Right is what a member may do in a job's tasks. Each includes the ones before it.
type Right int

// The rights of a member.
const (
	None  Right = iota
	Port        // connect to the job's port; others might lead to a debugger or a notebook's kernel
	Shell       // run commands, transfer files and connect to any port of the task
)

// Owners says which nodes belong together; see cluster.Cluster.
type Owners interface {
	// ActsFor reports whether a node is the submitter, or may act for the submitter's owner.
	ActsFor(actor, submitter peer.ID) bool
}

// Of returns the right that a signed manifest gives a member. A role gives none.
func Of(o Owners, m *protocol.Manifest, member peer.ID) Right {
	listedIn := func(list []string) bool {
		return slices.Contains(list, member.String()) || slices.Contains(list, api.Everyone)
	}
	switch {
	case o.ActsFor(member, m.Submitter) || listedIn(m.Access.ShareShell):
		return Shell
	case listedIn(m.Access.SharePort):
		return Port
	}
	return None
}

// Succeeds reports whether the users of a job may be led on to the job next. Anyone can sign a retry
// with another script, so its submitter must have been able to do as much inside the job.
func Succeeds(o Owners, next *protocol.Manifest, job protocol.CID, m *protocol.Manifest) bool {
	return next.Retry != nil && next.Retry.Job == job && Of(o, m, next.Submitter) == Shell
}

// Roster is what a node knows of the members; see cluster.Cluster.
type Roster interface {
	Owners
	HasRole(id peer.ID, role string) bool
	Revoked(id peer.ID) (removed, compromised bool)
}

// MayAdopt reports whether a member is an admin, and the submitter of a job was removed. Such a member may replace
// the job, but not enter it.
func MayAdopt(r Roster, m *protocol.Manifest, member peer.ID) bool {
	removed, _ := r.Revoked(m.Submitter)
	return removed && r.HasRole(member, protocol.RoleAdmin)
}

// MayUpdate reports whether a member may take over the users of a service, and end it.
func MayUpdate(r Roster, m *protocol.Manifest, member peer.ID) bool {
	return Of(r, m, member) == Shell || MayAdopt(r, m, member)
}

// Replaces reports whether the service next is a rightful update of a service.
func Replaces(r Roster, next *protocol.Manifest, job protocol.CID, m *protocol.Manifest) bool {
	return slices.Contains(next.Service.Replaces, job) && !m.Service.IsZero() && MayUpdate(r, m, next.Submitter)
}

// Inherit returns the access to a member's retry of a job. The job's submitter keeps its access if it
// has shared its own with that member.
func Inherit(o Owners, m *protocol.Manifest, retrier peer.ID) protocol.Access {
	inherited := m.Access
	next := &protocol.Manifest{Submitter: retrier, Access: inherited}
	if Of(o, m, retrier) != Shell { // the earlier submitter does not choose who enters another's tasks
		inherited.SharePort, inherited.ShareShell = nil, nil
	} else if Of(o, next, m.Submitter) != Shell {
		inherited.ShareShell = slices.Concat(inherited.ShareShell, []string{m.Submitter.String()})
	}
	return inherited
}

// IsUsed reports whether a job needs nodes with protocol.LabelAccess.
func IsUsed(a protocol.Access) bool {
	isShared := len(a.SharePort) > 0 || len(a.ShareShell) > 0
	return a.Port != 0 || a.Shell || isShared
}

// Check returns an error if a is malformed or exceeds a limit.
func Check(a protocol.Access) error {
	members := slices.Concat(a.SharePort, a.ShareShell)
	switch {
	case a.Port < 0 || a.Port > math.MaxUint16:
		return fmt.Errorf("a port must be from 1 to %d, not %d", math.MaxUint16, a.Port)
	case a.Port == 0 && len(a.SharePort) > 0:
		return errors.New("the job has no port to share; give it one with --port")
	case len(members) > MaxShares:
		return fmt.Errorf("a job may be shared with at most %d members by name, not %d", MaxShares, len(members))
	}
	for _, member := range members {
		id, err := peer.Decode(member)
		isID := err == nil && id.String() == member
		if !isID && member != api.Everyone {
			return fmt.Errorf("cannot share the job with %.100q, which is not a node's ID", member)
		}
	}
	return nil
}

// NotShared returns the error for a member that has no right to a job.
func NotShared(job protocol.CID) error {
	return fmt.Errorf("%w: job %s is not shared with this node; its submitter can allow that with --share", api.ErrNoAccess, job)
}
