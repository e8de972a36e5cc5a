// Package placement copies content to enough nodes and verifies the copies. [Placement] does that once. [Commit]
// uses it for a job's inputs, and [Settlement] for its result.
//
// These are pure machines, as in package scheduler. None is safe for concurrent use.
package placement

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

const (
	// maxPlacementRounds bounds the rounds of inventory requests, so that nodes that keep
	// restarting or losing blocks cannot prolong a placement forever.
	maxPlacementRounds = 8
	// maxSourcesNamed bounds the sources listed in one copy request.
	maxSourcesNamed = protocol.MaxCopies
)

// Placement copies DAGs or single blocks to enough live nodes and verifies the copies. A copy of a
// DAG counts only if one node holds all its blocks.
//
// It asks all nodes what they hold, requests the missing copies, and then asks the holders again. A
// node counts only if it has confirmed twice in a row under the same boot ID, the second time after
// all copies were made (rules R1 and R5). The placement does not wait for an unresponsive node
// while others are available. If there are no others, it waits until the node responds or goes
// offline, and fails if neither happens (rule R17).
type Placement struct {
	roots   []protocol.CID
	shallow bool   // the roots are single blocks, without their descendants
	key     string // determines the rendezvous order in which nodes get copies
	want    int
	order   []*placementNode // all nodes, in that order
	nodes   map[peer.ID]*placementNode
	// scattered reports whether a root's blocks may be spread over several nodes, with no complete
	// copy on any of them. If it is set, copy requests list every node as a source.
	scattered bool
	last      bool // this is the second placement of a Settlement

	spared     peer.ID // see Spare
	relays     []peer.ID
	hedgeDelay time.Duration        // see SetPartSize
	turns      map[protocol.CID]int // see TakeTurns

	made    []Made
	round   int
	ended   bool
	why     string // the last error
	sources int    // rotates the first source
}

// placementNode is what a placement knows about a node.
type placementNode struct {
	id       peer.ID
	counts   bool // it stores blocks for others
	portable bool // see RankLast
	offline  bool // it has left the live view
	gone     bool // it is offline, is unreachable or has timed out, so its copies do not count
	doubted  bool // it timed out before the placement began, and has not replied since
	refused  bool // it failed to make a requested copy
	full     bool // it has reported a full disk
	boot     uint64
	holds    []bool // by root, according to its last reply
	verified []bool // by root, confirmed by two consecutive replies
	seen     int    // the round of its last reply
	asked    time.Time
	heard    time.Time    // the time of its last reply or heartbeat
	open     int          // the round of its unanswered request, or 0
	copying  map[int]bool // the roots that it was asked to copy
	until    time.Time    // when to ask another node for those copies
	drops    int          // how often it was unreachable
	retry    time.Time    // when to ask it again although it is gone, or zero
}

// NewPlacement returns a placement of roots on want nodes. Only copies on storing nodes count. Any node
// in alive, which must include the storing nodes, may serve as a source.
func NewPlacement(key string, roots []protocol.CID, want int, alive, storing []peer.ID) *Placement {
	p := &Placement{roots: roots, key: key, want: want, hedgeDelay: timing.HedgeDelay, nodes: map[peer.ID]*placementNode{}}
	for _, id := range alive {
		p.nodes[id] = &placementNode{id: id, counts: slices.Contains(storing, id)}
	}
	for _, id := range rendezvous.Rank(key, alive) {
		p.order = append(p.order, p.nodes[id])
	}
	return p
}

// NewJoining returns a placement of single blocks, without their descendants. Any node in alive may
// have them.
func NewJoining(key string, blocks []protocol.CID, want int, alive, storing []peer.ID) *Placement {
	p := NewGathering(key, blocks, want, alive, storing)
	p.shallow = true
	return p
}

// NewGathering returns a placement of DAGs whose blocks may be spread over several nodes. It lists
// all nodes in alive as sources.
func NewGathering(key string, roots []protocol.CID, want int, alive, storing []peer.ID) *Placement {
	p := NewPlacement(key, roots, want, alive, storing)
	p.scattered = true
	return p
}

// Doubt marks nodes that have just timed out. They are asked like the others and count if they
// reply, but the placement does not wait for them while others are available.
func (p *Placement) Doubt(ids []peer.ID) {
	for _, id := range ids {
		if n := p.nodes[id]; n != nil {
			n.doubted = true
		}
	}
}

// Ended reports whether the placement has succeeded or failed.
func (p *Placement) Ended() bool { return p.ended }

// usable reports whether the node's copies count.
func (n *placementNode) usable() bool { return n.counts && !n.gone }

// busy reports whether the node has an unanswered request.
func (n *placementNode) busy() bool { return n.open > 0 || len(n.copying) > 0 }

// late reports whether the node's copies are overdue.
func (n *placementNode) late(now time.Time) bool { return len(n.copying) > 0 && !n.until.After(now) }

// whyNoCopies returns the reason that no copy can be made.
func (p *Placement) whyNoCopies() string {
	storing := false
	for _, n := range p.order {
		if n.usable() && n.full {
			return cmp.Or(p.why, fmt.Sprintf("node %s: its disk is full, or its quota is used up", n.id))
		}
		storing = storing || n.counts
	}
	if storing {
		return cmp.Or(p.why, "no storing node responds")
	}
	return "no storing node is online"
}

// Tick starts, advances or ends the placement, and returns the requests that are due.
func (p *Placement) Tick(now time.Time) []effect.Effect {
	if p.ended {
		return nil
	}
	p.dropUnresponsive(now)
	copies := p.Copies()
	switch {
	case copies == 0:
		p.ended = true
		p.why = p.whyNoCopies()
		return nil
	case p.round == 0:
		return p.ask(now)
	case p.reaches(now, copies, p.verified):
		p.ended, p.why = true, ""
		return nil
	}
	if p.reaches(now, copies, p.current) && (p.round == 1 || !p.awaits(now)) {
		return p.ask(now)
	}
	if p.awaits(now) {
		return nil
	}
	out := append(p.copy(now), p.retryDue(now)...)
	if len(out) > 0 || p.outstanding() {
		return out
	}
	p.ended = !p.willRetry()
	return nil
}

// startCopying records that a node has been asked to copy some roots.
func (p *Placement) startCopying(now time.Time, n *placementNode, roots map[int]bool) {
	n.copying = roots
	n.asked = now
	n.until = now.Add(p.hedgeDelay)
}

// ask starts a round of inventory requests. The first round goes to all nodes, and later rounds
// only to holders.
func (p *Placement) ask(now time.Time) []effect.Effect {
	if p.round == maxPlacementRounds {
		p.ended = true
		p.why = cmp.Or(p.why, "the holders did not confirm their copies twice in a row")
		return nil
	}
	p.round++
	var out []effect.Effect
	for _, n := range p.order {
		n.verified = nil
		if n.gone || p.round > 1 && !slices.Contains(n.holds, true) {
			continue
		}
		if n.open == 0 {
			n.asked = now
		}
		n.open = p.round
		out = append(out, p.request(n, effect.AskHeld, p.roots, nil))
	}
	return out
}

// awaits reports whether an inventory request is outstanding and not yet overdue.
func (p *Placement) awaits(now time.Time) bool {
	return slices.ContainsFunc(p.order, func(n *placementNode) bool {
		replyExpected := n.open > 0 && !n.doubted && !n.gone
		return replyExpected && now.Sub(n.asked) < p.hedgeDelay
	})
}

// silent reports whether a node is overdue or gone.
func (p *Placement) silent(now time.Time, id peer.ID) bool {
	n := p.nodes[id]
	if n.gone || n.doubted {
		return true
	}
	inventoryOverdue := n.open > 0 && now.Sub(n.asked) >= p.hedgeDelay
	return inventoryOverdue || n.late(now)
}

// outstanding reports whether any request is unanswered.
func (p *Placement) outstanding() bool { return slices.ContainsFunc(p.order, (*placementNode).busy) }

// copy requests the missing copies from nodes in rank order. It does not rely on copies whose
// requests are overdue.
func (p *Placement) copy(now time.Time) []effect.Effect {
	// Count the existing copies and those in progress.
	expected := func(n *placementNode, i int) bool { return p.reported(n, i) || n.copying[i] && n.until.After(now) }
	coming := tally{
		all:        p.count(expected),
		stationary: p.count(func(n *placementNode, i int) bool { return !n.portable && expected(n, i) }),
	}
	var out []effect.Effect
	copies := p.Copies()
	inTurn := p.inTurn(coming, copies)
	for _, n := range p.order {
		if !n.canCopy() {
			continue
		}
		// First copies get a request of their own, because they may take space that others may not.
		a, ok := p.assign(now, n, coming, func(i int) bool { return coming.all[i] == 0 && inTurn(n, i) })
		a.First = ok
		if !ok {
			a, ok = p.assign(now, n, coming, func(i int) bool { return coming.before(n, i) < copies && inTurn(n, i) })
		}
		if ok {
			out = append(out, a)
		}
	}
	return out
}

// assign asks a node for the roots that need a copy, and adds them to coming.
func (p *Placement) assign(now time.Time, n *placementNode, coming tally, needsCopy func(i int) bool) (a effect.Ask, ok bool) {
	var sources []peer.ID
	var roots []protocol.CID
	copying := map[int]bool{}
	for i, c := range p.roots {
		if needsCopy(i) && !p.reported(n, i) && p.addSource(&sources, i) {
			coming.add(n, i)
			copying[i] = true
			roots = append(roots, c)
		}
	}
	if len(roots) == 0 {
		return effect.Ask{}, false
	}
	p.startCopying(now, n, copying)
	return p.request(n, effect.AskHold, roots, p.sparing(sources)), true
}

// request returns a request of this round about some roots, as DAGs or as single blocks.
func (p *Placement) request(n *placementNode, q effect.Question, roots []protocol.CID, sources []peer.ID) effect.Ask {
	a := effect.Ask{To: n.id, Question: q, Round: p.round, Last: p.last, Sources: sources}
	if p.shallow {
		a.Blocks = roots
	} else {
		a.Roots = roots
	}
	return a
}

// ids returns the matching nodes, in rank order.
func (p *Placement) ids(match func(*placementNode) bool) (out []peer.ID) {
	for _, n := range p.order {
		if match(n) {
			out = append(out, n.id)
		}
	}
	return out
}

// Answered handles the reply to an Ask.
func (p *Placement) Answered(now time.Time, r effect.Reply) []effect.Effect {
	n := p.nodes[r.Ask.To]
	if n == nil || n.offline || p.ended {
		return nil
	}
	n.doubted = false
	switch {
	case r.Gone != "":
		p.unreachable(now, n, r.Gone)
	case r.Ask.Question == effect.AskHeld:
		n.heard = now
		if r.Draining {
			n.counts = false
		}
		if r.Full || !n.refused { // after a refusal, it may have room, but not for this
			n.full = r.Full
		}
		p.inventory(n, r)
	case r.Ask.Question == effect.AskHold && !n.gone:
		p.copied(n, r)
	}
	return p.Tick(now)
}

// inventory records what a node holds. A reply from an earlier round is good enough for planning,
// but does not verify a copy.
func (p *Placement) inventory(n *placementNode, r effect.Reply) {
	if r.Ask.Round == n.open {
		n.open = 0
	}
	if r.Refused != "" || len(r.Held) != len(p.roots) {
		n.refused = true
		p.why = fmt.Sprintf("node %s: %s", r.Ask.To, r.Why())
		return
	}
	if r.Ask.Round == p.round && p.round > 1 && n.boot == r.Boot {
		n.verified = make([]bool, len(p.roots))
		for i := range n.verified {
			n.verified[i] = n.holds[i] && r.Held[i]
		}
	}
	n.gone, n.retry, n.boot, n.holds, n.seen = false, time.Time{}, r.Boot, r.Held, p.round
}

// copied records the outcome of a copy request. A successful copy is verified in the next round.
func (p *Placement) copied(n *placementNode, r effect.Reply) {
	n.copying = nil
	if r.Draining {
		n.counts = false
	}
	if r.Full {
		n.full = true
	}
	copied := slices.Concat(r.Ask.Roots, r.Ask.Blocks)
	if !r.OK() {
		n.refused = true
		p.why = fmt.Sprintf("node %s: %s", r.Ask.To, r.Why())
		copied = lists.First(r.Took, copied)
	}
	if len(copied) == 0 && !r.OK() {
		return
	}
	if n.boot != r.Boot {
		n.boot = r.Boot
		n.holds = make([]bool, len(p.roots))
	}
	made := make(map[protocol.CID]bool, len(copied)) // a result may have a hundred thousand parts
	for _, c := range copied {
		made[c] = true
	}
	for i, c := range p.roots {
		n.holds[i] = n.holds[i] || made[c]
	}
	p.made = append(p.made, Made{To: r.Ask.To, Roots: copied})
	n.seen = p.round
}
