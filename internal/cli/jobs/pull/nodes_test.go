package pull

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestRefusalGivesEachReasonOnce(t *testing.T) {
	var members []api.PeerCandidate
	for i, reason := range []string{"it is old", "it is small", "it is old"} {
		members = append(members, api.PeerCandidate{Peer: api.Peer{Name: "abc"[i : i+1]}, Reason: reason})
	}
	if got, want := refusal(members).Error(), "a, c: it is old; b: it is small"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyAnEarlyLocalNodeLacksImages(t *testing.T) {
	for name, c := range map[string]struct {
		peer api.Peer
		want bool
	}{
		"an early local node":            {api.Peer{Self: true}, true},
		"a current local node":           {api.Peer{Self: true, Capabilities: protocol.CurrentLevel.Labels()}, false},
		"a member that has not reported": {api.Peer{}, false},
	} {
		if got := IsLocalWithoutImages(c.peer); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
