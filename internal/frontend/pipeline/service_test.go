package pipeline

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestDroppedSharing(t *testing.T) {
	port := func(member string) protocol.Access { return protocol.Access{SharePort: []string{member}} }
	shell := func(member string) protocol.Access { return protocol.Access{ShareShell: []string{member}} }
	for _, c := range []struct {
		before, after protocol.Access
		want          []Notice
	}{
		{},
		{port("ada"), protocol.Access{}, []Notice{SharingDropped{"--share"}}},
		{port(api.Everyone), shell("ada"), []Notice{SharingDropped{"--share"}}},
		{shell("ada"), port("ada"), []Notice{SharingDropped{"--share-shell"}}},
		{port(api.Everyone), port("ada"), nil},
		{port("ada"), shell("ada"), nil},
		{port("ada"), shell(api.Everyone), nil},
	} {
		if got := droppedSharing(c.before, c.after); !slices.Equal(got, c.want) {
			t.Errorf("from %+v to %+v: got %v, want %v", c.before, c.after, got, c.want)
		}
	}
}
