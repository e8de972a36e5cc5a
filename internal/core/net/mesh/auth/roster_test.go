package auth

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

func TestFirstUserOfATokenKeepsIt(t *testing.T) {
	now := time.Now()
	meshKey, mesh := meshtest.NewKey(t)
	founderKey, founder := meshtest.NewKey(t)
	chain, err := protocol.Found(meshKey, founder, now)
	if err != nil {
		t.Fatal(err)
	}
	token, err := protocol.NewToken(chain, founderKey, nil, protocol.AllRoles(), now, now.Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	firstKey, first := meshtest.NewKey(t)
	_, second := meshtest.NewKey(t)
	_, third := meshtest.NewKey(t)
	one, err := token.Redeem(first, now)
	if err != nil {
		t.Fatal(err)
	}
	two, err := token.Redeem(second, now)
	if err != nil {
		t.Fatal(err)
	}
	r := NewRoster(mesh, nil)
	for range 2 {
		if _, err := r.Admit(first, one.Encode(), now); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.Admit(second, two.Encode(), now); !errors.Is(err, ErrSpent) || r.IsMember(second) {
		t.Errorf("the second user: %v", err)
	}
	// A roster that saw the second user first refuses the first user's invitees.
	other := NewRoster(mesh, nil)
	if _, err := other.Admit(second, two.Encode(), now); err != nil {
		t.Fatal(err)
	}
	invite, err := protocol.NewToken(one, firstKey, nil, []string{protocol.RoleWork}, now, now.Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	grandchild, err := invite.Redeem(third, now)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := other.Admit(third, grandchild.Encode(), now); !errors.Is(err, ErrSpent) {
		t.Errorf("a newcomer of the loser: %v", err)
	}
	merged := NewRoster(mesh, nil)
	if added, err := merged.Merge(protocol.Encode(r.Sample(MaxRoster)), now); err != nil || !slices.Equal(added, []peer.ID{first}) {
		t.Errorf("merged %v, %v", added, err)
	}
}
