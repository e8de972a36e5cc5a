package scheduler

import (
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

func TestSplitsWithTheFewestHoldersGoFirst(t *testing.T) {
	both, one := Split{minLocated, []peer.ID{"a", "b"}}, Split{minLocated, []peer.ID{"a"}}
	l := locality{splits: Splits{0: {both, one, both, one}}}
	got := l.fewestHolders([]protocol.Key{{Index: 0}, {Index: 1}, {Index: 2}, {Index: 3}})
	if want := []protocol.Key{{Index: 1}, {Index: 3}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
