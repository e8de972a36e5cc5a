package scheduler

import (
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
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

// chosenPlacer is the placer of a job whose tasks start at most once. It offers each to its chosen node alone.
type chosenPlacer struct {
	auction *auction
	once    *onceState
	shell   *shellRun
}

func (p *chosenPlacer) place(now time.Time) ([]Effect, wait) {
	return p.auction.placeWithin(now, toChosen{once: p.once, unable: map[peer.ID]bool{}})
}

func (p *chosenPlacer) bid(now time.Time, from peer.ID, b *protocol.Bid, tick func(time.Time) []Effect) []Effect {
	return p.auction.bid(now, from, b, tick)
}

func (*chosenPlacer) returned(time.Time, peer.ID, *protocol.Return) {}

func (p *chosenPlacer) giveUp() []Effect { return p.auction.giveUp() }

func (p *chosenPlacer) backlog() backlog { return p.auction.backlog() }

func (p *chosenPlacer) whyIdle(now time.Time) wait {
	return p.auction.explainIdle(now, p.whyNotStarted)
}

// whyNotStarted explains why a task has not started on its chosen node.
func (p *chosenPlacer) whyNotStarted(next protocol.Key) wait {
	if why := p.shell.whyUnreachable(); why != "" {
		return wait{why, protocol.CauseNoNode}
	}
	if !p.once.isBound(next) {
		return p.auction.whyUnplaced(next)
	}

	m := p.auction.plan.Manifest
	_, chosen := p.once.narrowToChosen([]protocol.Key{next}, p.auction.cluster.live) // it may have ceased to be capable
	if len(chosen) == 0 {
		text := fmt.Sprintf("node %s is offline or has restarted, and only it may run the next task of stage %q",
			p.once.chosen(next).ID, m.Stages[next.Stage].Name)
		return wait{text, protocol.CauseNoNode}
	}
	if why := member.WhyPaused(chosen, m, next.Stage); why != "" {
		return wait{why, protocol.CauseNoNode}
	}
	return p.auction.whyRefused(next.Stage, chosen)
}

// toChosen restricts a round of offers to the tasks' chosen nodes.
type toChosen struct {
	once   *onceState
	unable map[peer.ID]bool // the chosen nodes that cannot be asked in this round
}

func (r toChosen) skips(k protocol.Key) bool {
	return r.once.isBound(k) && r.unable[r.once.chosen(k).ID]
}

func (r toChosen) narrow(keys []protocol.Key, capable []Node) ([]protocol.Key, []Node) {
	if !r.once.isBound(keys[0]) {
		return keys, capable
	}
	return r.once.narrowToChosen(keys, capable)
}

func (r toChosen) setAside(k protocol.Key) bool {
	if !r.once.isBound(k) {
		return false
	}
	r.unable[r.once.chosen(k).ID] = true
	return true
}
