package scheduler

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

const (
	// SpillAfter is the threshold for using nodes in other regions. Work must have been waiting that long, and be
	// expected to wait that much longer.
	SpillAfter = time.Second
	// maxTaskRate is about how many tasks one node can hand out in a second. A job borrows no slots that it could not fill.
	maxTaskRate = 10_000
	// maxUnplaced bounds the tasks that Lacks counts at one time. They are enough to show that any number of slots
	// that a job could fill is busy for SpillAfter.
	maxUnplaced = maxTaskRate
)

// SlotsToBorrow returns how many more slots are worth borrowing for some tasks that have waited for SpillAfter. Their
// mean run time is 0 if it is unknown.
func SlotsToBorrow(waiting, slots int, mean time.Duration) int {
	if slots == 0 || mean == 0 {
		return waiting
	}
	if wait := mean.Seconds() * float64(waiting) / float64(slots); wait < SpillAfter.Seconds() {
		return 0
	}
	canFill := maxTaskRate*mean.Seconds() - float64(slots)
	return int(max(0, min(float64(waiting), canFill)))
}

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
	for _, n := range s.cluster.sharedCapable(stage) {
		slots += n.Fits(needs, protocol.Usage{})
	}
	wanted := SlotsToBorrow(len(keys), slots, s.took[stage].Mean())
	if wanted == 0 || now.Sub(s.unplacedSince) < SpillAfter {
		return protocol.Needs{}, 0
	}
	return needs, wanted
}

// unplaced returns ready tasks of one stage that are neither claimed nor offered, as far as the placer lets
// them leave the job's region. Tasks that only combine results stay there.
func (s *Steward) unplaced() []protocol.Key {
	if !s.role.acting || s.plan.Ended() != nil || !s.plan.mayOffer(s.self) {
		return nil
	}
	keys := s.assigner.free(maxUnplaced, s.plan.withdrawn)
	keys = lists.First(s.placer.backlog().mayLeave, keys)
	if len(keys) == 0 || len(s.plan.Manifest.Stages[keys[0].Stage].Steps) == 0 {
		return nil
	}
	return keys
}
