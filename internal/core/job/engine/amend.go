package engine

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// noteVersion follows new records of an ended job. Only the job's own region calls Config.Ended.
func (l *loop) noteVersion(j *job) {
	if j.ended && l.Cluster.IsLocal(j.home) && l.Ended != nil {
		l.Ended(j.plan.Job)
	}
}

// amend acts on new records of a job that had already ended with the given fact.
func (l *loop) amend(j *job, was *protocol.Fact) {
	id := j.plan.Job
	end := j.plan.Ended()
	if end != was {
		l.broadcast(j, end.Kind)
	}
	hasGainedResult := was.Kind == protocol.Cancelled && end.Kind == protocol.Final
	if !hasGainedResult && !j.plan.State().Ambiguous {
		return
	}
	outcome := j.outcome()
	if outcome == nil {
		return
	}
	// The success of another side may count now. The results of the earlier one are kept too; see retention.Policy.Keep.
	if kept, released := l.Ledgers.Released(id); released && !slices.Equal(kept.Joins, outcome.Joins) {
		if err := l.Ledgers.Release(id, *outcome); err != nil {
			l.Logger.Warn("failed to record the new result of a job", "job", id, "error", err)
		}
	}
	l.trackEnded(j, 0, time.Time{})
}

// uphold demotes the late receipts that have displaced a part of a job's final result.
func (l *loop) uphold(now time.Time, j *job) {
	facts := j.plan.Uphold()
	if len(facts) == 0 || !l.Cluster.HasRole(l.id, protocol.RoleStore) { // other nodes would refuse them
		return
	}
	if b, ok := l.sign(now, facts...); ok {
		l.add(now, j, b)
	}
}
