package engine

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/job/verify"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
)

// changedRoles is a mesh in which "stolen" was removed as compromised, and "demoted" has joined again with
// only the role store. Both had all roles. Any other member is named after its role.
type changedRoles struct{ cluster.Membership }

func (changedRoles) Roles(id peer.ID) []string {
	switch id {
	case "stolen", "":
		return nil
	case "demoted":
		return []string{protocol.RoleStore}
	}
	return []string{string(id)}
}

func (c changedRoles) SignedRoles(id peer.ID) []string { return c.Roles(id) }

func (c changedRoles) PastRoles(id peer.ID) []string {
	if id == "stolen" || id == "demoted" {
		return protocol.AllRoles()
	}
	return c.Roles(id)
}

func TestOnlyAnotherStoringMemberVouches(t *testing.T) {
	v := verify.Verifier{Cluster: &cluster.Cluster{Membership: changedRoles{}}}
	m := &protocol.Manifest{Submitter: protocol.RoleSubmit}
	for _, c := range []struct {
		kind     protocol.FactKind
		by, from peer.ID
		want     bool
	}{
		{protocol.Final, "stolen", protocol.RoleStore, true},
		{protocol.Final, "stolen", protocol.RoleWork, false},
		{protocol.Final, "stolen", "", false},
		{protocol.Cancelled, "stolen", protocol.RoleStore, true},
		{protocol.Cancelled, "stolen", protocol.RoleSubmit, false},
		{protocol.Cancelled, "demoted", protocol.RoleStore, true},
		{protocol.Cancelled, "demoted", "demoted", false},
		{protocol.Cancelled, protocol.RoleSubmit, "", true},
		{protocol.Final, "demoted", "demoted", true},
	} {
		if got := v.FactCounts(m, &protocol.Fact{Kind: c.kind, By: c.by}, c.from); got != c.want {
			t.Errorf("%s by %q from %q counts: %v", c.kind, string(c.by), string(c.from), got)
		}
	}
}
