package cluster

import (
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
)

// A member that moved to another region is still remembered by its old one.
func TestMovedMembersAreListedOnce(t *testing.T) {
	p := func(id, region string, state api.PeerState, self bool) api.Peer {
		return api.Peer{ID: peer.ID(id), Region: region, State: state, Self: self}
	}
	got := dedupe([]api.Peer{
		p("self", "a", api.Alive, true), p("moved", "a", api.Left, false), p("gone", "a", api.Dead, false), p("suspect", "a", api.Suspect, false),
		p("self", "b", api.Left, false), p("moved", "b", api.Alive, false), p("gone", "b", api.Left, false),
	})
	var list []string
	for _, x := range got {
		list = append(list, string(x.ID)+" "+x.Region+" "+string(x.State))
	}
	want := []string{"self a alive", "gone a dead", "suspect a suspect", "moved b alive"}
	if !slices.Equal(list, want) {
		t.Errorf("%v, want %v", list, want)
	}
}
