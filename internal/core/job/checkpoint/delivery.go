package checkpoint

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// delivery describes the last replication of a record that this node knows of. The replication may still be under way.
// The zero value means that none is known: the last one has failed, or this node has restarted.
//
// Invariant: a node that publishes a record stores the delivery before it sends the record. If the sender's view of the
// witnesses was outdated, the sender thus repeats the replication, or else the holders do once the sender is gone.
type delivery struct {
	sender    peer.ID
	witnesses []peer.ID // as this node saw them at the time
}

// newDelivery returns the delivery of a record that a node is sending now.
func (s *Service) newDelivery(sender peer.ID, job protocol.CID, m *protocol.Manifest) delivery {
	return delivery{sender, s.witnesses(job, m.Region, m.Copies)}
}

// isOutdated reports whether a record must be replicated again, given the current witnesses. A sender that is gone may
// have stopped halfway. So may one in another region, whose failure this node would not notice.
func (s *Service) isOutdated(d delivery, witnesses []peer.ID) bool {
	if d.sender == "" || !slices.Equal(d.witnesses, witnesses) {
		return true
	}
	return s.cfg.Cluster.Gone(d.sender) || s.cfg.Cluster.IsRemote(d.sender)
}
