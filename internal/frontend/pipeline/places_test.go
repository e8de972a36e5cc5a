package pipeline

import (
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestOnlySuitableWorkersIgnorePlaces(t *testing.T) {
	var old api.Peer
	old.Name, old.Slots, old.Memory = "old", 1, 1
	old.Kinds = append(old.Kinds, protocol.Exec)
	for _, c := range []struct {
		need protocol.Require
		want bool
	}{
		{protocol.Require{}, true},
		{protocol.Require{Nodes: []string{"new", "old"}}, true},
		{protocol.Require{Nodes: []string{"new"}}, false},
		{protocol.Require{Labels: []string{"fast"}}, false},
	} {
		if got := ignoresPlaces(old, c.need); got != c.want {
			t.Errorf("%+v: got %t", c.need, got)
		}
	}
}
