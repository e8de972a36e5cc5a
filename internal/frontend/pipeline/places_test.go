package pipeline

import (
	"context"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// oldWorker is the only member, and has no places.
type oldWorker protocol.Obstacle

func (o oldWorker) Candidates(context.Context, api.CandidateQuery) (api.Candidates, error) {
	return api.Candidates{Members: []api.PeerCandidate{{Obstacle: protocol.Obstacle(o)}}}, nil
}

func TestOnlySuitableWorkersIgnorePlaces(t *testing.T) {
	for obstacle, want := range map[protocol.Obstacle]bool{"": true, protocol.ObstacleOffline: true, protocol.ObstacleUnable: false} {
		got := false
		ReportPlaces(t.Context(), oldWorker(obstacle), protocol.Require{}, func(Notice) { got = true })
		if got != want {
			t.Errorf("with the obstacle %q: got %t", obstacle, got)
		}
	}
}
