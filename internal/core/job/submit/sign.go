package submit

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// minCoordinatorRoom is the free space below which a node may refuse a job's manifest.
	minCoordinatorRoom = 1 << 20
	// maxDraws bounds the IDs that are tried for one job.
	maxDraws = 256
)

// sign returns the signed form of a new job's manifest, whose hash chooses the coordinators. If all of them were full,
// another node would accept the job, and none would run it. sign then advances m.Created to get another hash.
func (s *Service) sign(m *protocol.Manifest) ([]byte, error) {
	roomy := s.mayHaveRoom()
	storing := s.Cluster.Storing()
	isChoice := 0 < len(roomy) && len(roomy) < len(storing)
	for draws := 1; ; draws++ {
		doc, err := s.Cluster.Seen.SignManifest(*m, s.Cluster.Key())
		if err != nil {
			return nil, fmt.Errorf("%w: %w", api.ErrInput, err)
		}
		if !isChoice || draws == maxDraws {
			return doc, nil
		}

		coordinators := s.Cluster.PortableCoordinators().Stewards(protocol.JobID(doc), m.Copies, storing)
		if slices.ContainsFunc(coordinators, func(id peer.ID) bool { return slices.Contains(roomy, id) }) {
			return doc, nil
		}
		m.Created = m.Created.Add(time.Microsecond) // the resolution of its encoding
	}
}

// mayHaveRoom returns the live storing nodes, except for those that are known to be nearly full.
func (s *Service) mayHaveRoom() []peer.ID {
	roomy := slices.Clone(s.Cluster.Storing())
	for _, m := range s.Cluster.Members() {
		if free, isKnown := s.Cluster.LastFree(m); isKnown && free < minCoordinatorRoom {
			roomy = slices.DeleteFunc(roomy, func(id peer.ID) bool { return id == m.ID })
		}
	}
	return roomy
}
