package engine

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestUnstartedScriptsFollowTheirClaims(t *testing.T) {
	seated, queued, leftOut := protocol.Key{Index: 1}, protocol.Key{Index: 2}, protocol.Key{Index: 3}
	unstarted := []protocol.Key{seated, queued, leftOut}
	h := pingRound{}.to("coordinator")
	h.addClaim(protocol.Claim{Job: "job", Tasks: []protocol.Key{seated}, Running: 1, Unstarted: unstarted})
	h.addClaim(protocol.Claim{Job: "job", Tasks: []protocol.Key{queued}, Unstarted: unstarted})
	if got := h.Claims[0].Unstarted; !slices.Equal(got, []protocol.Key{seated, queued}) {
		t.Errorf("the heartbeat lists %v as unstarted", got)
	}
}
