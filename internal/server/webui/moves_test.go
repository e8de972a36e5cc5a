package webui

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// TestMoves checks which events count as transfers between nodes.
func TestMoves(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_800_000_000, 0)
	tasks := []string{"0/1", "0/2", "0/3"}
	all := map[edge]int{}
	countMoves(all, []api.StoryEvent{
		{At: now.Add(-time.Minute), Kind: protocol.EventAwarded, By: "coordinator", Peer: "b", Tasks: tasks},
		{At: now.Add(-3 * time.Second), Kind: protocol.EventAwarded, By: "coordinator", Peer: "b", Tasks: tasks[:1]},
		{At: now.Add(-2 * time.Second), Kind: protocol.EventAwarded, By: "b", Peer: "b", Tasks: tasks},
		{At: now.Add(-2 * time.Second), Kind: protocol.EventStarted, By: "coordinator", Peer: "b", Tasks: tasks},
		{At: now.Add(-2 * time.Second), Kind: protocol.EventStolen, By: "coordinator", Peer: "c"},
		{At: now.Add(-time.Second), Kind: protocol.EventStolen, By: "coordinator", Peer: "c", Tasks: tasks[1:], Peers: []peer.ID{"b"}},
	}, now.Add(-moveWindow))
	countMoves(all, []api.StoryEvent{{At: now, Kind: protocol.EventAwarded, By: "coordinator", Peer: "b", Tasks: tasks[:2]}}, now.Add(-moveWindow))
	want := []Move{{"coordinator", "b", 3}, {"b", "c", 2}}
	if got := sortedMoves(all); !slices.Equal(got, want) {
		t.Errorf("moves are %v, want %v", got, want)
	}
}
