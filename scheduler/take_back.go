package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// reviewEvery is how often a coordinator reviews the tasks that have moved away from their data.
const reviewEvery = 20 * time.Millisecond

// takeBack corrects moves that were based on a wrong rate, for tasks that may run twice. A task that is
// still waiting for its input is recalled if the link has turned out to be too slow. And once nothing else
// is left, an idle node at home starts a backup run of a task that it would finish first.
func (sp *speculator) takeBack(now time.Time) (out []Effect) {
	moved := sp.router.movesToReview(now)
	var g *routeTable
	for i, k := range moved {
		hasOwnHome := sp.router.locality.located(k) != nil
		likeThePrevious := i > 0 && k.Stage == moved[i-1].Stage && !g.located
		if hasOwnHome || !likeThePrevious {
			g = sp.router.survey(now, k, sp.plan.votes.eligible(k, sp.cluster.capable(k.Stage)))
		}
		c := sp.claims.primary.of[k]
		r, age := g.routes[c.by], now.Sub(c.awarded)
		if _, twice := sp.claims.backup.of[k]; twice || !r.away || !sp.plan.mayBackUp(k) {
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
			out = append(out, sp.recall(now, k, why+", which is longer than was expected"))
		case homeWouldWin && len(sp.offers.open) == 0 && len(sp.assigner.free(1, skipNone)) == 0:
			idle := slices.DeleteFunc(sp.plan.votes.eligible(k, sp.cluster.capable(k.Stage)), func(n Node) bool {
				return !slices.Contains(g.home, n.ID) || g.held(n.ID) >= n.Slots
			})
			if ask := sp.selector.candidates(now, k, idle); len(ask) > 0 && len(sp.assigner.throttle(now, []protocol.Key{k})) > 0 {
				out = append(out, sp.offerBackup(now, k, ask, why+", and a node that has it is idle")...)
			}
		}
	}
	return out
}

// recall takes task k from its holder, so that it is offered again.
func (sp *speculator) recall(now time.Time, k protocol.Key, why string) Effect {
	holder := sp.claims.revoke(now, k)
	sp.router.cancelTransfers(now, holder)
	sp.history.note(now, protocol.Event{Kind: protocol.EventRecalled, Tasks: []protocol.Key{k}, Peer: holder, Text: why})
	return Send{To: holder, Message: &protocol.Release{Job: sp.plan.Job, Tasks: []protocol.Key{k}}}
}
