package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// claim is a node's hold on a task, as far as a steward knows.
type claim struct {
	by        peer.ID
	boot      uint64    // with which it was heard to hold it; 0 before that
	from      []peer.ID // whose it was before it was stolen, or given up there
	until     time.Time
	awarded   time.Time
	predicted time.Duration // from the award to the end
	running   bool
	began     time.Time // when it was first heard to run
}

// claims are kept by task and by node: a large mesh holds tens of thousands of short
// tasks, and neither a ping nor a receipt may cost a walk through all of them.
type claims struct {
	of      map[protocol.Key]claim // written by set and drop alone
	by      map[peer.ID]map[protocol.Key]struct{}
	soonest time.Time // none ends before
}

func newClaims() *claims {
	return &claims{of: map[protocol.Key]claim{}, by: map[peer.ID]map[protocol.Key]struct{}{}}
}

func (cs *claims) set(k protocol.Key, c claim) {
	if old, held := cs.of[k]; !held || old.by != c.by {
		cs.drop(k)
		if cs.by[c.by] == nil {
			cs.by[c.by] = map[protocol.Key]struct{}{}
		}
		cs.by[c.by][k] = struct{}{}
	}
	cs.of[k] = c
	if c.until.Before(cs.soonest) {
		cs.soonest = c.until
	}
}

func (cs *claims) drop(k protocol.Key) {
	c, held := cs.of[k]
	if !held {
		return
	}
	delete(cs.of, k)
	if delete(cs.by[c.by], k); len(cs.by[c.by]) == 0 {
		delete(cs.by, c.by)
	}
}

// anybody stands for all nodes where claims are looked for.
const anybody peer.ID = ""

// matching are the tasks, in order, whose claims are a node's and match.
func (cs *claims) matching(of peer.ID, match func(protocol.Key, claim) bool) []protocol.Key {
	keys := maps.Keys(cs.by[of])
	if of == anybody {
		keys = maps.Keys(cs.of)
	}
	var out []protocol.Key
	for k := range keys {
		if match(k, cs.of[k]) {
			out = append(out, k)
		}
	}
	slices.SortFunc(out, protocol.Key.Compare)
	return out
}

// someEnded reports whether the time of a claim is over.
func (cs *claims) someEnded(now time.Time) bool {
	if cs.soonest.After(now) {
		return false
	}
	cs.soonest = now.Add(protocol.ClaimTTL)
	for _, c := range cs.of {
		if c.until.Before(cs.soonest) {
			cs.soonest = c.until
		}
	}
	return !cs.soonest.After(now)
}

// expire drops the claims whose time is over.
func (s *Steward) expire(now time.Time) []Effect {
	if !s.claims.someEnded(now) && !s.second.someEnded(now) {
		s.promote()
		return nil
	}
	return s.free(now, anybody, func(_ protocol.Key, c claim) bool { return !c.until.After(now) }, "its node fell silent")
}

// free drops a node's claims that match; who runs a task beside a node that has lost
// it is then the one that holds it.
func (s *Steward) free(now time.Time, of peer.ID, match func(protocol.Key, claim) bool, why string) []Effect {
	var out []Effect
	never := map[peer.ID]bool{} // began what it was given
	for _, claims := range []*claims{s.second, s.claims} {
		for _, k := range claims.matching(of, match) {
			c := claims.of[k]
			claims.drop(k)
			if !c.running && !c.awarded.IsZero() {
				never[c.by] = true
			}
			if s.plan.isDone(k) && !s.plan.tasks.get(k).lost {
				continue
			}
			s.story.note(now, protocol.Event{Kind: protocol.EventLost, Tasks: []protocol.Key{k}, Peer: c.by, Text: why})
			out = append(out, Noted{Job: s.plan.Job, What: "claim lost", Task: k, Peer: c.by, Why: why})
		}
	}
	for id := range never {
		s.dropped[id]++
		if n := s.dropped[id]; n >= droppedOften {
			s.resting[id] = now.Add(min(droppedRest<<min(n, 8), droppedMost))
		}
	}
	s.promote()
	return out
}

// A node that bids and then never begins what it is given, since its disk is
// full for one, is asked more and more seldom, until it has given a result.
const (
	droppedOften = 2
	droppedRest  = 500 * time.Millisecond
	droppedMost  = 5 * time.Second
)

// promote has those that ran a task beside another hold it alone.
func (s *Steward) promote() {
	for _, k := range sortedKeys(s.second.of) {
		if _, held := s.claims.of[k]; !held {
			s.claims.set(k, s.second.of[k])
			s.second.drop(k)
		}
	}
}
