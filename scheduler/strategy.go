package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// candidates picks whom to ask about task k, by the job's strategy: not those
// who have just been full or refused, nor those that have given one of two
// results that differ, and those where the task has failed only when others
// were not to be had for a while.
func (s *Steward) candidates(now time.Time, k protocol.Key, capable []Node) []Node {
	failed := map[peer.ID]bool{}
	for _, f := range s.plan.Ledger.Failures(k) {
		failed[f.By] = true
	}
	contested := s.plan.contested[k]
	held, asked := s.claimed(), s.asked()
	open := slices.DeleteFunc(slices.Clone(capable), func(n Node) bool {
		return s.resting[n.ID].After(now) || asked[n.ID] || contested && s.plan.voted(k, n.ID) || s.room(&n, k.Stage, held) == 0
	})
	if fresh := slices.DeleteFunc(slices.Clone(open), func(n Node) bool { return failed[n.ID] }); len(fresh) > 0 {
		open = fresh
	} else if len(failed) < len(capable) && now.Sub(s.failedAt[k]) < elsewhereWait {
		return nil
	}
	if home := s.home(k, open, held); home != nil {
		return home
	}
	s.sortByLoad(open, held)
	switch s.plan.Manifest.Policy.Strategy {
	case protocol.AtRandom:
		s.rng.Shuffle(len(open), func(i, j int) { open[i], open[j] = open[j], open[i] })
	case protocol.ByResource:
		slices.SortStableFunc(open, func(a, b Node) int {
			return cmp.Compare(b.Has.Cores-max(b.Load, held[b.ID]), a.Has.Cores-max(a.Load, held[a.ID]))
		})
	case protocol.ByLocality:
		open = nearFirst(open, s.near(k), protocol.OfferFanout)
	default:
		open = nearFirst(open, s.near(k), protocol.OfferFanout/2)
	}
	return first(protocol.OfferFanout, open)
}

// farAway is a round trip that takes longer than to run a tiny task.
const farAway = 10 * time.Millisecond

// home is this node alone, if it is idle and the others are far away, for what a tiny job
// consists of: a stage's only task, whose input is here, and what joins results. To ask the
// others takes a round trip, and to hear that it is done another one.
func (s *Steward) home(k protocol.Key, open []Node, held map[peer.ID]int) []Node {
	stage, strategy := &s.plan.Manifest.Stages[k.Stage], s.plan.Manifest.Policy.WithDefaults().Strategy
	i := slices.IndexFunc(open, func(n Node) bool { return n.ID == s.self })
	if i < 0 || open[i].Load+held[s.self] > 0 || strategy != protocol.ByLoad || longestTrip(open) < farAway {
		return nil
	}
	if stage.Kind == protocol.ConcatStage || stage.Tasks == 1 && slices.Contains(s.near(k), s.self) {
		return open[i : i+1]
	}
	return nil
}

// elsewhereWait is how long a failed task waits for a node where it has not
// failed.
const elsewhereWait = 5 * time.Second

// nearFirst puts up to n of the nodes that are near before the others.
func nearFirst(nodes []Node, near []peer.ID, n int) []Node {
	var out, rest []Node
	for _, x := range nodes {
		if len(out) < n && slices.Contains(near, x.ID) {
			out = append(out, x)
		} else {
			rest = append(rest, x)
		}
	}
	return append(out, rest...)
}

// sortByLoad puts the least loaded first, by hint and by what this steward
// knows to be claimed, with chance enough that many stewards do not all ask
// the same.
func (s *Steward) sortByLoad(nodes []Node, claimed map[peer.ID]int) {
	score := make(map[peer.ID]float64, len(nodes))
	for _, n := range nodes {
		load := float64(max(n.Load, claimed[n.ID])) / float64(max(1, n.Slots))
		if n.ID == s.lastFree {
			load -= 0.5
		}
		score[n.ID] = load + s.rng.Float64()/2
	}
	slices.SortStableFunc(nodes, func(a, b Node) int { return cmp.Compare(score[a.ID], score[b.ID]) })
}

// claimed counts what each node is known to hold of the job.
func (s *Steward) claimed() map[peer.ID]int {
	out := map[peer.ID]int{}
	for _, claims := range []*claims{s.claims, s.second} {
		for id, tasks := range claims.by {
			out[id] += len(tasks)
		}
	}
	return out
}

// asked are the nodes that have an offer open: one at a time is enough, and
// their answer to the next would be the same.
func (s *Steward) asked() map[peer.ID]bool {
	out := map[peer.ID]bool{}
	for _, o := range s.offers {
		for _, id := range o.asked {
			if o.bids[id] == nil {
				out[id] = true
			}
		}
	}
	return out
}

// room is how many more tasks of a stage a node would take, as far as this
// steward knows, or 0 while it has enough waiting: it is asked again when half
// of that has been served, so that few messages bring many tasks.
func (s *Steward) room(n *Node, stage int, held map[peer.ID]int) int {
	estimate := s.roomUnit(stage)
	slots, cores := max(1, n.Slots), max(1, NeedsOf(s.plan.Manifest, stage).Cores)
	most := max(1, capacity(slots, estimate, awaited(n.Trip))/cores)
	room := most - held[n.ID]
	if waiting := most - slots/cores; waiting > 1 && room < (waiting+1)/2 {
		return 0
	}
	return max(0, room)
}

// roomUnit is the length of a task by which a node's room for a stage is counted. What joins
// the results of short tasks gets in line with them: by its own length it would find room only
// in a queue that has run dry, and nothing is offered before it.
func (s *Steward) roomUnit(stage int) time.Duration {
	if data := DataStage(s.plan.Manifest); stage > data {
		if short := s.took[data].mean(); 0 < short && short <= shortTask {
			return short
		}
	}
	return s.took[stage].mean()
}

// maxNearInputs bounds the inputs of a task that are looked at for who is near.
const maxNearInputs = 8

// near are the nodes that hold inputs of task k, those with more first.
func (s *Steward) near(k protocol.Key) []peer.ID {
	deps := s.plan.dependencies(k)
	if s.plan.Manifest.Stages[k.Stage].IsSource() && len(deps) == 0 {
		return s.sources
	}
	holds := map[peer.ID]int64{}
	for _, dep := range first(maxNearInputs, deps) {
		_, size := s.plan.Result(dep)
		for _, id := range s.plan.Holders(dep, nil) {
			holds[id] += 1 + size
		}
	}
	out := make([]peer.ID, 0, len(holds))
	for id := range holds {
		out = append(out, id)
	}
	slices.SortFunc(out, func(a, b peer.ID) int { return cmp.Or(cmp.Compare(holds[b], holds[a]), cmp.Compare(a, b)) })
	return out
}

// hand is one bidder while tasks are dealt out.
type hand struct {
	who   peer.ID
	bid   *protocol.Bid
	start time.Duration // until the next task it is given would begin
	room  int
	score float64         // least first
	ends  []time.Duration // of each task that it is given, from the award
}

// missingRate is how many bytes of missing input a nanosecond brings, for the
// prediction of a start: 100 MB/s is a gigabit link.
const missingRate = 0.1

// fetching is how long it takes to get that many bytes from elsewhere.
func fetching(missing float64) time.Duration {
	return time.Duration(min(missing/missingRate, float64(protocol.MaxEstimate)))
}

// expected is how long task k will take: what those of its stage took. Before one
// of them has ended it is taken to be twice what it costs to fetch all that it
// reads: with less, the node that lacks least would be given two tasks while others
// have none.
func (s *Steward) expected(k protocol.Key) time.Duration {
	if s.took[k.Stage].n > 0 {
		return max(s.took[k.Stage].mean(), time.Millisecond)
	}
	reads := 0.0
	if s.plan.Manifest.Stages[k.Stage].IsSource() {
		reads = s.plan.split()
	}
	for _, dep := range s.plan.dependencies(k) {
		_, size := s.plan.Result(dep)
		reads += float64(size / s.plan.readers(k.Stage))
	}
	return max(fetching(2*reads), time.Millisecond)
}

// hands are those who bid for tasks of an offer.
func (s *Steward) hands(o *offer) []*hand {
	var out []*hand
	for _, who := range o.asked {
		b := o.bids[who]
		if b == nil || b.Tasks == 0 {
			continue
		}
		missing := float64(b.Missing)
		if k := o.keys[0]; s.plan.Manifest.Stages[k.Stage].IsSource() && len(s.sources) > 0 && !slices.Contains(s.sources, who) {
			missing += s.plan.split()
		}
		h := &hand{who: who, bid: b, start: b.Start + fetching(missing), room: b.Tasks}
		if s.plan.Manifest.Policy.Strategy == protocol.ByLocality {
			h.score = missing * float64(time.Hour) // bytes first, then time
		}
		out = append(out, h)
	}
	return out
}

// choose picks who is given the next task, by the job's strategy; nil when
// nobody has room. While the estimate is a guess, free slots come first by load: a stage
// with one task for each slot takes twice as long if any node is given two.
func (s *Steward) choose(hands []*hand, estimate time.Duration, guess bool) *hand {
	free := func(h *hand) bool { return h.room > 0 && h.bid.Start == 0 && h.bid.Free.Cores > len(h.ends) }
	freeOnly := guess && s.plan.Manifest.Policy.WithDefaults().Strategy == protocol.ByLoad && slices.ContainsFunc(hands, free)
	var best *hand
	var least float64
	for _, h := range hands {
		if h.room == 0 || freeOnly && !free(h) {
			continue
		}
		var score float64
		switch s.plan.Manifest.Policy.Strategy {
		case protocol.AtRandom:
			score = s.rng.Float64()
		case protocol.ByResource:
			score = -float64(h.bid.Free.Cores-len(h.ends)) - float64(h.bid.Free.Memory)/(1<<50)
		default:
			finish := float64(h.start+estimate) * s.pace.of(h.who)
			score = h.score + finish*(1+0.15*s.rng.Float64())
		}
		if best == nil || score < least {
			best, least = h, score
		}
	}
	return best
}
