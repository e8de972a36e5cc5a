package voting

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
)

const (
	// Idle is the delay of work that only a change of the view or a wake-up can cause.
	Idle = time.Duration(math.MaxInt64)
	// turn is how long a node leaves work to each node that ranks before it.
	turn = 200 * time.Millisecond
	// recheckEvery is how often a founding that waits looks at the view, which learns of releases without notice.
	recheckEvery = 2 * time.Second
)

var failureBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: 30 * time.Second}

// upkeep is the state of Node.Upkeep.
type upkeep struct {
	view     *View // of the last call
	failures int   // since the last success, or change of the live members
	noticed  since // when there was first work to do
	entered  since // when the epoch was first seen
	// isWatchful means that the voters must be asked, even if the view shows nothing wrong.
	isWatchful bool
	// firstFailedIn is the last epoch in which this node was the second of two voters, and saw the first one offline.
	firstFailedIn Epoch
	penalties     map[peer.ID]penalty
	invited       peer.ID // the node that is copying the keys from this one, if any
	copied        progress
}

// Upkeep takes one step toward the voters that the region should have, and returns when to call it again. The caller
// must also call it after VoterConfig.Wake and after a change of the view, but never concurrently. While all is well,
// it sends nothing.
func (n *Node) Upkeep(ctx context.Context) (time.Duration, error) {
	view := n.world.View()
	if n.view != nil && !slices.Equal(view.Members, n.view.Members) {
		n.failures = 0
	}
	n.view = view

	wait, err := n.step(ctx, view)
	if err == nil {
		err = n.voter.Flush()
	}
	if err == nil {
		n.failures = 0
		return wait, nil
	}
	n.isWatchful = true
	limit := failureBackoff.Delay(n.failures)
	n.failures++
	return limit/2 + n.upTo(limit/2), err
}

func (n *Node) step(ctx context.Context, view *View) (time.Duration, error) {
	isSuspicious, invited := n.voter.takeWork()
	if isSuspicious {
		n.isWatchful = true
	}
	self := n.voter.Standing()
	c := self.Known
	age := n.entered.elapsed(c.epoch(), n.world.Now())

	switch verdict := self.verdict(c.epoch()); {
	case c == nil:
		return n.seekFirst(ctx, self, view)
	case verdict == Fenced:
		return n.seekFounding(ctx, c, view)
	case verdict == Installing:
		if err := n.install(ctx, c, view); err == nil || !c.isLost(nil, view) {
			return 0, err
		}
	case invited.epoch == c.Epoch && invited.verdict == Installing:
		return 0, n.prepare(ctx, invited)
	}

	if len(c.Voters) == 2 && c.Voters[1] == self.Self && view.isOffline(c.Voters[0].Node) {
		n.firstFailedIn = c.Epoch
	}
	s := &survey{
		config: c, view: view, status: presumedStatus(c, view, self),
		isInstallLate: age > installWait, firstHasFailed: n.firstFailedIn == c.Epoch,
	}
	if wait := n.untilExamination(s, self); wait > 0 {
		return wait, nil
	}
	return n.examine(ctx, s, self)
}

// untilExamination returns how long there is no reason for this node to ask the voters how they are.
func (n *Node) untilExamination(s *survey, self *Standing) time.Duration {
	alive := filter(s.config.Nodes(), s.view.isAlive)
	isListed := slices.Contains(s.config.Nodes(), n.id)
	switch {
	case s.config.isLost(s.status, s.view), isListed && !self.Holds():
		return 0
	case !isListed:
		n.isWatchful = false
		return Idle
	case self.Leaving:
		return 0
	case n.isWatchful, !slices.Equal(s.staying(), s.config.Voters) && s.config.hasQuorum(s.view.isAlive):
		return n.untilTurn(s.config, alive)
	}
	n.noticed = since{}
	if !s.isInviter(n.id) {
		return Idle
	}
	_, wait := n.invitable(s)
	return wait
}

// untilTurn returns how long this node still leaves some work to the nodes before it.
func (n *Node) untilTurn(c *Config, nodes []peer.ID) time.Duration {
	rank := time.Duration(max(0, slices.Index(nodes, n.id)))
	return max(0, rank*turn-n.noticed.elapsed(c.epoch(), n.world.Now()))
}

// examine asks the voters how they are, and acts on that.
func (n *Node) examine(ctx context.Context, s *survey, self *Standing) (time.Duration, error) {
	c := s.config
	n.isWatchful = false
	alive := filter(c.Nodes(), s.view.isAlive)
	s.status = n.world.Ask(ctx, alive, &Request{Op: OpStatus, Epoch: c.Epoch}, voterWait, nil)
	n.examined.Store(s)
	switch {
	case n.voter.Known().IsAfter(c):
		return 0, nil
	case c.isLost(s.status, s.view):
		n.isWatchful = true
		return n.seekFounding(ctx, c, s.view)
	case !self.Holds(): // its store was replaced, which the others cannot see
		n.tell(ctx, filter(alive, func(id peer.ID) bool { return id != n.id }), &Request{Op: OpCheck})
		return recheckEvery, nil
	case !c.hasQuorum(s.view.isAlive):
		return Idle, nil
	case !c.hasQuorum(s.status.with(Done)) || !s.status[n.id].is(Done):
		return 0, errors.New("too few voters have responded")
	}
	n.noticed = since{}
	return n.steer(ctx, s)
}

// seekFirst is the upkeep of a node that knows no epoch.
func (n *Node) seekFirst(ctx context.Context, self *Standing, view *View) (time.Duration, error) {
	if !self.Legacy {
		isFound := func(Responses) bool { return n.voter.Known() != nil }
		rs := n.world.Ask(ctx, n.sample(filter(view.storing(), view.isAlive)), &Request{Op: OpStatus}, voterWait, isFound)
		if isFound(rs) {
			return 0, nil
		}
		if len(view.outdated()) > 0 || slices.ContainsFunc(rs.standings(), func(s *Standing) bool { return s.Legacy }) {
			n.voter.markLegacy()
		}
	}
	if len(view.outdated()) > 0 && !self.HasLeftEntries() {
		return recheckEvery, nil
	}
	return n.seekFounding(ctx, nil, view)
}

// sample returns a few of some nodes, so that a large region is not asked as a whole. It may change the slice.
func (n *Node) sample(nodes []peer.ID) []peer.ID {
	for len(nodes) > MaxVoters {
		i := int(n.world.Random() % uint64(len(nodes)))
		nodes = slices.Delete(nodes, i, i+1)
	}
	return nodes
}

// seekFounding runs a founding when it is this node's turn.
func (n *Node) seekFounding(ctx context.Context, known *Config, view *View) (time.Duration, error) {
	founders := filter(view.eligible(), view.isAlive)
	isFenced := n.voter.Standing().isFenced()
	if !view.IsWhole || !slices.Contains(founders, n.id) && !isFenced {
		return recheckEvery, nil
	}
	if !slices.Contains(founders, n.id) {
		founders = append(founders, n.id)
	}
	if wait := n.untilTurn(known, founders); wait > 0 {
		return wait, nil
	}
	if !isFenced && slices.ContainsFunc(view.eligible(), view.isOffline) {
		n.noticed = since{}
		return recheckEvery, nil
	}

	err := n.found(ctx, known, view)
	if errors.Is(err, errAwaited) {
		n.noticed = since{}
	}
	return 0, err
}
