package candidate

import (
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestForJob(t *testing.T) {
	worker := func(id peer.ID, region string, state api.PeerState) api.Peer {
		return api.Peer{ID: id, Region: region, State: state, Slots: 1, Kinds: []protocol.ProgramKind{protocol.Exec}}
	}
	members := FromPeers([]api.Peer{
		worker("free", "home", api.Alive), worker("declined", "home", api.Alive), worker("away", "home", api.Away),
		worker("remote", "far", api.Alive), {ID: "guest", Region: "home", State: api.Alive},
	})
	m := &protocol.Manifest{Stages: []protocol.Stage{{Steps: []protocol.Program{{Kind: protocol.Exec}}}, {}}}
	declined := []protocol.Candidate{{Node: "declined", Obstacle: protocol.ObstacleBusy}}
	for stage, want := range [][]protocol.Obstacle{{"", "busy", "offline", "", "unable"}, {"", "busy", "offline", "region", "unable"}} {
		var got []protocol.Obstacle
		for _, c := range ForJob(members, m, "home", protocol.Stall{Stage: stage, Declined: declined}) {
			got = append(got, c.Obstacle)
		}
		if !slices.Equal(got, want) {
			t.Errorf("stage %d: got %q, want %q", stage, got, want)
		}
	}
}

func TestFullNodesAreLentOnlyOnRequest(t *testing.T) {
	nodes := []scheduler.Node{{ID: "full", Slots: 1, Load: 2}, {ID: "paused", Paused: true}, {ID: "free", Slots: 1}}
	for _, c := range []struct {
		q    protocol.Lend
		want []peer.ID
	}{
		{protocol.Lend{Slots: 9}, []peer.ID{"free"}},
		{protocol.Lend{Slots: 1, Busy: true}, []peer.ID{"free"}},
		{protocol.Lend{Slots: 9, Busy: true}, []peer.ID{"free", "full"}},
	} {
		var got []peer.ID
		for _, lent := range Lendable(nodes, &c.q) {
			got = append(got, lent.Peer)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %q, want %q", c.q, got, c.want)
		}
	}
}
