package scheduler

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// onceBatch is the controller of a job whose tasks start at most once. A task that has failed or is lost stays
// without a result, and the job ends when nothing else can run.
type onceBatch struct {
	*batch
	once  *onceState
	shell *shellRun
}

// outcome ends a shell even while this node may be partitioned, because that rests on evidence or on a much
// longer wait.
func (b *onceBatch) outcome(now time.Time) []Effect {
	if b.clock.overdue(now) {
		return b.judge.missedDeadline()
	}
	if text := b.shell.whyEnded(now); text != "" {
		return b.plan.conclude(text)
	}
	if isShell(b.plan.Manifest) {
		return b.judge.failure(now)
	}
	if b.cluster.mayBePartitioned(now) {
		return nil
	}
	if text := b.judge.undecidable(); text != "" {
		return b.plan.conclude(text)
	}
	return b.lossOrFailure(now)
}

// lossOrFailure declares tasks lost whose chosen node is gone, and fails the job once all other tasks
// have ended.
func (b *onceBatch) lossOrFailure(now time.Time) []Effect {
	b.once.noteAbsences(now)
	lost := Unknown{Job: b.plan.Job}
	open, closed, why := 0, 0, ""
	for stage := range b.plan.Manifest.Stages {
		if !isOnce(b.plan.Manifest, stage) {
			continue
		}
		for i := range b.plan.Manifest.Stages[stage].Tasks {
			k := protocol.Key{Stage: stage, Index: i}
			since, away := b.once.away[b.once.chosen(k).ID]
			switch {
			case !b.plan.needed(k):
			case b.plan.closed(k):
				closed++
				if why == "" {
					why = b.plan.whyClosed(k)
				}
			case b.plan.ready(k):
				open++
				if away && now.Sub(since) >= onceTimeout {
					lost.Tasks = append(lost.Tasks, k)
				}
			}
		}
	}
	switch {
	case len(lost.Tasks) > 0:
		return []Effect{lost}
	case closed > 0 && open == 0 && b.claims.nothingLeft():
		return []Effect{Conclude{
			Job: b.plan.Job, Text: fmt.Sprintf("%d of the at-most-once tasks have no result, and all other tasks that could run have finished: %s",
				closed, why),
		}}
	}
	return nil
}
