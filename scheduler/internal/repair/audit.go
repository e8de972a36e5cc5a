package repair

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// The audit finds copies that were lost without a restart, or with a node that left before it was
	// seen. It visits at most auditBatch groups every auditGap, so its cost is bounded. A pass over all
	// groups begins at most every auditEvery.
	auditEvery = 10 * time.Minute
	auditGap   = 10 * time.Second
	auditBatch = 4
	// recountEvery is how soon the audit returns to a group that lacks copies. Other nodes may make them
	// without notice, and a failure to make them may pass.
	recountEvery = 20 * time.Second
)

// auditState is the progress of the audit.
type auditState struct {
	at      time.Time            // of the next batch
	began   time.Time            // when the current pass began
	keys    []string             // those that the current pass has not reached
	lacking map[string]time.Time // the groups that lacked copies in their last survey, and when that was
}

// advanceAudit queues the next batch if it is due. Recounts go first, but leave half of it to a pass.
func (r *Repair) advanceAudit(now time.Time) {
	a := &r.audit
	if now.Before(a.at) {
		return
	}
	if len(a.keys) == 0 && !now.Before(a.began.Add(auditEvery)) {
		a.keys = slices.Sorted(maps.Keys(r.groups))
		a.began = now
	}
	queued := 0
	enqueue := func(g *repairGroup) {
		if !g.busy && r.queue[g.Key] == nil {
			r.queue[g.Key], g.dueAt, g.priority, g.fewest = g, now, RepairRoutine, protocol.MaxCopies
			queued++
		}
	}
	recounts := auditBatch
	if len(a.keys) > 0 {
		recounts /= 2
	}
	for _, key := range a.dueRecounts(now) {
		if queued < recounts {
			enqueue(r.groups[key])
		}
	}
	for ; queued < auditBatch && len(a.keys) > 0; a.keys = a.keys[1:] {
		if g := r.groups[a.keys[0]]; g != nil && r.audits(g) {
			enqueue(g)
		}
	}
	a.at = now.Add(auditGap)
	if nextPass := a.began.Add(auditEvery); len(a.keys)+len(a.lacking) == 0 && a.at.Before(nextPass) {
		a.at = nextPass
	}
}

// audits reports whether this node's passes include a group.
func (r *Repair) audits(g *repairGroup) bool {
	return g.Growing || g.Want > 0 && r.Coordinates(g.Key)
}

// dueRecounts returns the groups whose lack of copies was last seen recountEvery ago, oldest first.
func (a *auditState) dueRecounts(now time.Time) []string {
	var due []string
	for key, seen := range a.lacking {
		if !now.Before(seen.Add(recountEvery)) {
			due = append(due, key)
		}
	}
	slices.SortFunc(due, func(x, y string) int { return cmp.Or(a.lacking[x].Compare(a.lacking[y]), cmp.Compare(x, y)) })
	return due
}

// scheduleRecount follows a survey. It makes the audit return to a group if Shortage counts one of its items,
// unless every member has that item.
func (r *Repair) scheduleRecount(now time.Time, g *repairGroup) {
	delete(r.audit.lacking, g.Key)
	order := r.ranking(g.Key)
	for _, set := range g.observed {
		holders := r.liveHolders(set)
		if len(holders) < len(r.members) && r.countsAsShort(order, set.item, holders) {
			r.audit.lacking[g.Key] = now
			r.audit.at = earliest(r.audit.at, now.Add(recountEvery))
			return
		}
	}
}
