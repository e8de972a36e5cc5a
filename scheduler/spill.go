package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

const (
	// spillAfter is the threshold for using nodes in other regions. Ready tasks must have been
	// waiting that long, and be expected to wait that much longer.
	spillAfter = time.Second
	// maxUnplaced bounds the tasks that Lacks counts.
	maxUnplaced = 64
)

// Lacks returns the needs and the number of ready tasks that will not find room soon on the known
// nodes. The number is 0 if the job's own region suffices. The caller can add nodes from other
// regions with SetNodes.
func (s *Steward) Lacks(now time.Time) (protocol.Needs, int) {
	keys := s.unplaced()
	if len(keys) == 0 {
		s.unplacedSince = time.Time{}
		return protocol.Needs{}, 0
	}
	if s.unplacedSince.IsZero() {
		s.unplacedSince = now
	}
	stage := keys[0].Stage
	needs, slots := NeedsOf(s.plan.Manifest, stage), 0
	for _, n := range s.cluster.capable(stage) {
		slots += n.Fits(needs, protocol.Usage{})
	}
	mean := s.took[stage].Mean()
	soon := slots > 0 && mean > 0 && mean*time.Duration(len(keys))/time.Duration(slots) < spillAfter
	if soon || now.Sub(s.unplacedSince) < spillAfter {
		return protocol.Needs{}, 0
	}
	return needs, len(keys)
}

// unplaced returns ready tasks of one stage that are neither claimed nor offered, as far as the placer lets
// them leave the job's region. Tasks that only combine results stay there.
func (s *Steward) unplaced() []protocol.Key {
	if !s.role.acting || s.plan.Ended() != nil || !s.plan.mayOffer(s.self) {
		return nil
	}
	keys := s.plan.Ready(maxUnplaced, func(k protocol.Key) bool { return s.assigner.taken(k) || s.plan.withdrawn(k) })
	keys = lists.First(s.placer.backlog().mayLeave, keys)
	if len(keys) == 0 || len(s.plan.Manifest.Stages[keys[0].Stage].Steps) == 0 {
		return nil
	}
	return keys
}
