package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// The last attempt of a script ends with a receipt, even if it fails. To refund that attempt, the coordinator voids
// the receipt, as it does after a partition. Other commands get no such refund, because "meshnode each" has
// already printed their results.

// refund returns the effect that voids the failed scripts of blamed nodes.
func (s *Steward) refund(now time.Time) []Effect {
	r, m := s.retries, s.plan.Manifest
	if !r.mayOweRefunds || !s.role.inCharge(now) {
		return nil
	}
	r.mayOweRefunds = false
	hasRefunds := m.Traits().FiniteScripts() && m.CountsAttempts() && m.Ranks.Nodes == 0
	if !hasRefunds || s.plan.Ended() != nil || !s.mayReopen(now) {
		return nil
	}

	var o objection
	s.plan.Ledger.tasks.each(func(k protocol.Key, t *record) {
		isOwed := len(t.receipts) == 1 && t.receipts[0].failed() && r.blame.Blames(t.receipts[0].open.Worker)
		if !isOwed || len(o.voids) == protocol.MaxVoided {
			return
		}
		ruling := r.rule(k)
		if !ruling.Refundable || slices.ContainsFunc(r.usable(k, ruling), r.isBlamed) {
			return
		}
		o.why = fmt.Sprintf("task %s had failed on node %s, which also failed a task that succeeded elsewhere", k, t.receipts[0].open.Worker)
		o.voids = append(o.voids, t.receipts[0].voided())
	})
	r.mayOweRefunds = len(o.voids) == protocol.MaxVoided
	return s.stateObjection(o)
}
