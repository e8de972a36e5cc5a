package sshserver

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/protocol"
)

func TestOnlyMembersWithAShellReplaceAService(t *testing.T) {
	old := shared()
	old.Service.Max = 1
	update := func(by peer.ID) *protocol.Manifest {
		return &protocol.Manifest{Submitter: by, Service: protocol.Service{Max: 1, Replaces: []protocol.CID{request.Job}}}
	}
	for by, want := range map[peer.ID]bool{alice: true, bob: true, carol: false, dave: false} {
		if rights.Replaces(roster{admin: dave}, update(by), request.Job, old) != want {
			t.Errorf("the answer for a member with the right %d is %v", rights.Of(roster{}, old, by), !want)
		}
	}
	if rights.Replaces(roster{admin: dave}, update(alice), protocol.JobID(nil), old) {
		t.Error("an update replaces a service that it does not name")
	}
	if rights.Replaces(roster{admin: dave}, update(alice), request.Job, shared()) {
		t.Error("an update replaces a job that is not a service")
	}
}

// roster has one admin and at most one removed member.
type roster struct{ admin, removed peer.ID }

func (roster) ActsFor(actor, submitter peer.ID) bool { return actor == submitter }

func (r roster) HasRole(id peer.ID, role string) bool {
	return role != protocol.RoleAdmin || id == r.admin
}
func (r roster) Revoked(id peer.ID) (removed, compromised bool) { return id == r.removed, false }

func TestRemovalLetsOnlyAnAdminUpdateAService(t *testing.T) {
	for by, want := range map[peer.ID]bool{carol: false, dave: true} {
		if got := rights.MayUpdate(roster{admin: dave, removed: alice}, shared(), by); got != want {
			t.Errorf("%s: got %v, want %v", by, got, want)
		}
	}
}
