package node

import (
	"slices"
	"testing"
	"time"
)

// TestAdmitted checks that each member is listed with its roles, its certificate's expiry and its
// inviter.
func TestAdmitted(t *testing.T) {
	nodes := startMesh(t, 2)
	var founder, newcomer Admission
	for _, a := range nodes[1].Admitted() {
		switch a.ID {
		case nodes[0].ID():
			founder = a
		case nodes[1].ID():
			newcomer = a
		}
	}
	if founder.ID == "" || founder.InvitedBy != "" || !slices.Contains(founder.Roles, "admin") {
		t.Errorf("founder: %+v", founder)
	}
	if newcomer.InvitedBy != founder.ID || len(newcomer.Roles) == 0 || !newcomer.Until.After(time.Now()) {
		t.Errorf("invited node: %+v", newcomer)
	}
}
