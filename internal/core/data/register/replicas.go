package register

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
)

// Replicas returns the nodes that have a vote on a register now. It fails like Probe.
func (s *Service) Replicas(ctx context.Context, id string) ([]peer.ID, error) {
	probe, err := run(ctx, s, id, probeWait, consensus.NewProbe)
	if err != nil {
		return nil, err
	}
	return probe.Config().Nodes(), probe.Err()
}
