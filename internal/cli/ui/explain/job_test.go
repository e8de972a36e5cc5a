package explain

import (
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// TestMergeSteals checks that steals between one pair of nodes become one event with all their
// tasks, and that other events are kept.
func TestMergeSteals(t *testing.T) {
	theft := func(thief, victim peer.ID, task string) api.StoryEvent {
		return api.StoryEvent{Kind: protocol.EventStolen, Peer: thief, Peers: []peer.ID{victim}, Tasks: []string{task}, Times: 2}
	}
	lost := api.StoryEvent{Kind: protocol.EventLost, Peer: "a", Tasks: []string{"0/9"}}
	got := mergeSteals([]api.StoryEvent{theft("a", "b", "0/1"), lost, theft("a", "b", "0/2"), theft("b", "a", "0/3"), lost, theft("a", "b", "0/1")})
	if len(got) != 4 || !slices.Equal(got[0].Tasks, []string{"0/1", "0/2"}) || got[0].Times != 0 || !slices.Equal(got[2].Tasks, []string{"0/3"}) {
		t.Errorf("got %+v", got)
	}
}
