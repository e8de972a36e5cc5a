package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// reviewEvery is how often a coordinator reviews the tasks that have moved away from their data.
const reviewEvery = 20 * time.Millisecond

// takeBack corrects moves that were based on a wrong rate, for tasks that may run twice. A task that is
// still waiting for its input is recalled if the link has turned out to be too slow. And once nothing else
// is left, an idle node at home starts a backup run of a task that it would finish first.
func takeBack(s *Steward, now time.Time) (out []Effect) {
	if !s.traffic.anyMoved || now.Sub(s.traffic.reviewed) < reviewEvery {
		return nil
	}
	moved := s.claims.matching(anyNode, func(k protocol.Key, c claim) bool { return c.moved && allowsBackups(s.plan.Manifest, k.Stage) })
	s.traffic.reviewed = now
	s.traffic.anyMoved = len(moved) > 0
	var g *geography
	for i, k := range moved {
		if i == 0 || k.Stage != moved[i-1].Stage {
			g = survey(s, now, k, s.plan.eligible(k, s.capable(k.Stage)))
		}
		c := s.claims.of[k]
		r, age := g.routes[c.by], now.Sub(c.awarded)
		if _, twice := s.backups.of[k]; twice || !r.away || !s.plan.mayBackUp(k) {
			continue
		}
		transfer := r.in + r.back
		why := fmt.Sprintf("its data travels for about %s", transfer.Round(time.Millisecond))
		stillFetching := age < r.in
		slowerThanExpected := r.measured && transfer > 2*c.transfer
		overdue := age > r.in+g.took && g.took < minSoloTime // longer tasks are left to speculate
		homeWouldWin := g.took > 0 && (age < transfer || overdue)
		switch {
		case stillFetching && slowerThanExpected && !g.pays(r, transfer-g.least-age):
			out = append(out, recall(s, now, k, why+", which is longer than was expected"))
		case homeWouldWin && len(s.offers) == 0 && len(s.plan.Ready(1, s.taken)) == 0:
			idle := slices.DeleteFunc(s.plan.eligible(k, s.capable(k.Stage)), func(n Node) bool {
				return !slices.Contains(g.home, n.ID) || g.held[n.ID] >= n.Slots
			})
			if ask := s.candidates(now, k, idle); len(ask) > 0 && len(s.throttle(now, []protocol.Key{k})) > 0 {
				out = append(out, offerBackup(s, now, k, ask, why+", and a node that has it is idle")...)
			}
		}
	}
	return out
}

// recall takes task k from its holder, so that it is offered again.
func recall(s *Steward, now time.Time, k protocol.Key, why string) Effect {
	holder := s.claims.of[k].by
	s.claims.drop(k)
	s.claims.victims[k] = claim{from: []peer.ID{holder}, until: now.Add(protocol.ClaimTTL)}
	s.traffic.busy[holder] = now
	s.history.note(now, protocol.Event{Kind: protocol.EventRecalled, Tasks: []protocol.Key{k}, Peer: holder, Text: why})
	return Send{To: holder, Message: &protocol.Release{Job: s.plan.Job, Tasks: []protocol.Key{k}}}
}
