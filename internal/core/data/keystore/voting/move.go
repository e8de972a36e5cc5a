package voting

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/core/data/register/consensus"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// installWait is how long keys may pause for a newcomer.
	installWait = 5 * time.Second
	// sealWait bounds one attempt to choose the next epoch, and sealTick is the resolution of its timers.
	sealWait = 2 * voterWait
	sealTick = 10 * time.Millisecond
	// pollEvery is how often a voter looks at a newcomer, in case its message is lost.
	pollEvery = time.Second
)

// penaltyBackoff is how long a live node is not invited after it has failed as a voter or a candidate.
var penaltyBackoff = backoff.Policy{First: 2 * time.Second, Max: 5 * time.Minute}

// penalty keeps one run of a node from being invited.
type penalty struct {
	boot   uint64
	length time.Duration
	until  time.Time
}

// penalize doubles a node's penalty, unless its last one is long past.
func (n *Node) penalize(m Member) {
	now, p := n.world.Now(), n.penalties[m.ID]
	if p.boot != m.Boot || now.Sub(p.until) > penaltyBackoff.Max {
		p = penalty{boot: m.Boot}
	}
	p.length = penaltyBackoff.Next(p.length)
	p.until = now.Add(p.length)
	if n.penalties == nil {
		n.penalties = map[peer.ID]penalty{}
	}
	n.penalties[m.ID] = p
}

// invitable returns the nodes that could be invited now. Without any, it returns how long to wait for one, or Idle.
func (n *Node) invitable(s *survey) (ids []peer.ID, wait time.Duration) {
	wait = Idle
	for _, id := range s.view.candidates() {
		if slices.Contains(s.config.Nodes(), id) {
			continue
		}
		p := n.penalties[id]
		left := p.until.Sub(n.world.Now())
		if left <= 0 || p.boot != s.view.member(id).Boot {
			ids, left = append(ids, id), 0
		}
		wait = min(wait, left)
	}
	return ids, wait
}

// quickest returns the first of some nodes to respond, or any if none does. Every operation will wait for it, and the
// view may still list nodes that have just failed.
func (n *Node) quickest(ctx context.Context, ids []peer.ID) peer.ID {
	if ids = n.sample(ids); len(ids) == 1 {
		return ids[0]
	}
	hasResponse := func(rs Responses) bool { return len(rs.standings()) > 0 }
	if all := n.world.Ask(ctx, ids, &Request{Op: OpStatus}, voterWait, hasResponse).standings(); len(all) > 0 {
		return all[0].Self.Node
	}
	return ids[0]
}

// steer makes the move that the voters need most. This node must be a voter, and they must have a quorum.
func (n *Node) steer(ctx context.Context, s *survey) (time.Duration, error) {
	if stay := s.staying(); !slices.Equal(stay, s.config.Voters) {
		for _, seat := range s.config.Voters {
			if m := s.view.member(seat.Node); m.IsAlive && !m.Leaving && !slices.Contains(stay, seat) {
				n.penalize(m)
			}
		}
		return 0, n.move(ctx, s.config, stay)
	}
	if !s.isSettled() {
		n.isWatchful = true
		return pollEvery, nil
	}

	ids, wait := n.invitable(s)
	n.lacksSuccessor.Store(len(ids) == 0 && s.status[n.id].Standing.Leaving)
	if !s.isInviter(n.id) {
		return Idle, nil
	}
	if len(ids) == 0 {
		return wait, nil
	}
	if !slices.Contains(ids, n.invited) {
		n.invited = n.quickest(ctx, ids)
	}
	return n.admit(ctx, s, n.invited)
}

// admit invites a node, and makes it a voter if it has copied the keys.
func (n *Node) admit(ctx context.Context, s *survey, id peer.ID) (time.Duration, error) {
	r := n.world.Ask(ctx, []peer.ID{id}, &Request{Op: OpInvite, Epoch: s.config.Epoch}, voterWait, nil)[id]
	if r.is(Installing) {
		return pollEvery, nil
	}
	n.invited = ""
	if !r.is(Done) {
		n.penalize(s.view.member(id))
		return 0, nil
	}
	newcomer := Seat{Node: id, Store: r.Standing.Self.Store}
	n.isWatchful = true
	return 0, n.move(ctx, s.config, append(slices.Clone(s.besideNewcomer()), newcomer))
}

// move proposes the voters of the epoch after c, and sends the chosen epoch to the old and the new voters.
func (n *Node) move(ctx context.Context, c *Config, voters []Seat) error {
	chosen := n.seal(ctx, c, protocol.Encode(voters))
	if chosen == nil {
		if n.voter.Known().IsAfter(c) {
			return nil
		}
		return errors.New("the voters have not chosen the next epoch")
	}

	next := *c
	next.Epoch = c.Epoch.next()
	next.Voters = nil // decoding must not overwrite those of c
	if err := protocol.Decode(chosen, &next.Voters); err != nil || !next.Bounded() {
		return errors.New("the voters have chosen a malformed epoch")
	}
	n.voter.Learn(&next)
	n.tell(ctx, filter(union(c.Nodes(), next.Nodes()), n.world.View().isAlive), &Request{Op: OpStatus})
	return nil
}

// seal returns the value that the deciders of c have chosen, or nil.
func (n *Node) seal(ctx context.Context, c *Config, value []byte) []byte {
	env := consensus.Env{Self: n.id, Token: "voters", Clock: n.world.Clock, Rand: rand.New(rand.NewPCG(n.world.Random(), 0))}
	seal := consensus.NewSeal(env, c.deciders(), value)
	isEnough := func(rs Responses) bool { return c.hasQuorum(rs.with(Done)) }
	deadline := n.world.Now().Add(sealWait)

	var calls []*consensus.Call
	for !seal.Ended() && n.world.Now().Before(deadline) && !n.voter.Known().IsAfter(c) {
		if len(calls) == 0 {
			calls = seal.Tick(n.world.Now())
		}
		if len(calls) == 0 {
			if !n.world.Sleep(ctx, sealTick) {
				return nil
			}
			continue
		}

		step := calls[0].Request // a round has the same request for every decider
		q := &Request{Op: OpSeal, Epoch: c.Epoch, Seal: &consensus.Request{Op: step.Op, Ballot: step.Ballot, Entry: step.Entry}}
		rs := n.world.Ask(ctx, filter(c.deciders(), n.world.View().isAlive), q, voterWait, isEnough)
		if !isEnough(rs) {
			return nil
		}
		round := calls
		calls = nil
		for _, call := range round {
			if r := rs[call.To]; r.is(Done) {
				calls = append(calls, seal.Answered(n.world.Now(), call, r.Seal)...)
			}
		}
	}
	return seal.Chosen()
}
