package quorum

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// TestAccessWithAYoungReplica has one of three replicas refuse while another has lost its promises.
// The round cannot succeed, so the writer must retry at once.
func TestAccessWithAYoungReplica(t *testing.T) {
	t.Parallel()
	name, now := protocol.EntryName{Space: protocol.SpaceValues, Key: "k"}, time.Unix(1e9, 0)
	a := NewAccess(name, 3, "self", []peer.ID{"a", "b", "c"}, func(*protocol.Entry) (*protocol.Entry, error) {
		return &protocol.Entry{Value: []byte("v")}, nil
	}, nil, func() time.Time { return now }, rand.New(rand.NewPCG(1, 1)))
	asked := a.Tick(now)
	if len(asked) != 3 {
		t.Fatalf("%d replicas were asked", len(asked))
	}
	for i, e := range asked {
		ask := e.(effect.Ask)
		told := &protocol.Told{Promised: &ask.Ballot, Young: i == 1}
		if i == 2 {
			told.Promised = &protocol.Stamp{At: ask.Ballot.At + 1, By: "other"}
		}
		a.Answered(now, effect.Reply{Ask: ask, Told: told})
	}
	if again := a.Tick(now.Add(time.Second)); len(again) != 3 {
		t.Errorf("%d replicas were asked again after a second", len(again))
	}
}
