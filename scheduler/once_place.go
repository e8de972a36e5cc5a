package scheduler

import (
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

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

func (p *chosenPlacer) bestPlace() int { return p.auction.bestPlace() }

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
		text := fmt.Sprintf("node %s is offline or has restarted, and only it may run the next task of %s",
			p.once.chosen(next).ID, member.StageSubject(m, next.Stage))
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
