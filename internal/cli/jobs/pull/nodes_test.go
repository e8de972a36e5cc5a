package pull

import (
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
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
