package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxPlacementRounds bounds how often nodes are asked what they hold before
	// a placement is given up: nodes that restart all the time, or forget what
	// they said, must not keep it going.
	maxPlacementRounds = 8
	// maxSourcesNamed bounds the sources that one request to hold names.
	maxSourcesNamed = protocol.MaxCopies
	// briefly is how long nodes have to say what they hold after one has been waited for in
	// vain with a copy that was sent along: another such copy costs less than another wait.
	briefly = 50 * time.Millisecond
)

// Placement has DAGs, and blocks alone, held by enough live nodes, and verifies it:
// of each root all blocks are held by the same nodes. It asks
// all nodes what they hold, has what lacks copied, and then asks those that
// count once more. Only a node that has answered twice in a row, under the same
// boot ID and the second time after all copies were made, is counted (rules R1
// and R5). It waits for nobody who is silent while there are others.
type Placement struct {
	roots []protocol.CID
	alone bool   // they are blocks, whatever they link to
	key   string // of the rendezvous order in which nodes get copies
	want  int
	order []peer.ID // all nodes asked, in that order
	nodes map[peer.ID]*place
	// scattered says that the blocks of a root may lie on several nodes of which
	// none holds all: all are named as sources.
	scattered bool
	last      bool    // it is the second one of a settlement
	from      peer.ID // who has all roots and sends them along with the question to hold them
	opening   bool    // that question was put, before any other
	some      bool    // not all nodes were asked what they hold
	waited    bool    // for one of those that were sent a copy, in vain

	made    []Made
	round   int
	ended   bool
	why     string // the last trouble there was
	sources int    // rotates who is named first
}

// place is what a placement knows of a node.
type place struct {
	counts  bool // keeps blocks for others
	gone    bool // cannot be asked, or is deaf
	doubted bool // was waited for in vain before the placement began, and has not answered since
	refused bool // did not hold what it was asked to
	full    bool // and has said that it has no room
	boot    uint64
	holds   []bool // by root, as it has last said
	sure    []bool // and had said before
	seen    int    // the round of that answer
	asked   time.Time
	heard   time.Time    // when it last answered anything, or gave a sign of life
	open    int          // the round of the question that it has not answered
	copying map[int]bool // the roots that it was asked to hold
	until   time.Time    // another one is asked to hold them then
}

// NewPlacement returns a placement of roots on want nodes. Those of keepers can
// count; all of alive, which are to contain them, may serve as sources.
func NewPlacement(key string, roots []protocol.CID, want int, alive, keepers []peer.ID) *Placement {
	p := &Placement{roots: roots, key: key, want: want, nodes: map[peer.ID]*place{}}
	p.order = Rank(key, alive)
	for _, id := range p.order {
		p.nodes[id] = &place{counts: slices.Contains(keepers, id)}
	}
	return p
}

// NewJoining is a placement of blocks alone, without what they link to. Any of alive
// may have them.
func NewJoining(key string, blocks []protocol.CID, want int, alive, keepers []peer.ID) *Placement {
	p := NewGathering(key, blocks, want, alive, keepers)
	p.alone = true
	return p
}

// NewGathering is a placement of roots whose blocks may lie on several nodes of
// which none holds all: all of alive are named as sources.
func NewGathering(key string, roots []protocol.CID, want int, alive, keepers []peer.ID) *Placement {
	p := NewPlacement(key, roots, want, alive, keepers)
	p.scattered = true
	return p
}

// SendFrom has the placement begin with copies, before it asks who holds what: node from
// has all roots, and they are so small that it sends them along with the question.
func (p *Placement) SendFrom(from peer.ID) { p.from = from }

// Doubt names nodes that were waited for in vain just now. They are asked like others, and
// count when they answer, but are not waited for again while there are others.
func (p *Placement) Doubt(ids []peer.ID) {
	for _, id := range ids {
		if n := p.nodes[id]; n != nil {
			n.doubted = true
		}
	}
}

// SetNodes tells that the view has changed: nodes that no longer live do not
// count. New ones are of the next placement.
func (p *Placement) SetNodes(now time.Time, alive []peer.ID) []Effect {
	for _, id := range p.order {
		if !slices.Contains(alive, id) {
			p.drop(id, "it is gone")
		}
	}
	return p.Tick(now)
}

func (p *Placement) drop(id peer.ID, why string) {
	n := p.nodes[id]
	n.gone, n.open, n.copying = true, 0, nil
	p.why = fmt.Sprintf("node %s: %s", id, why)
}

// Ended reports whether the placement has come to its end, good or bad.
func (p *Placement) Ended() bool { return p.ended }

// Copies is how many copies are wanted, fewer when fewer nodes live that have room. Only
// who says that it has none is not counted on: one that is silent, or refuses for
// another reason, may be slow, and a copy less would rest on that (rule R17).
func (p *Placement) Copies() int {
	n := 0
	for _, id := range p.order {
		if pl := p.nodes[id]; pl.counts && !pl.gone && (!pl.full || pl.holdsAll()) {
			n++
		}
	}
	return min(p.want, n)
}

// holdsAll reports whether a node has said that it holds every root.
func (n *place) holdsAll() bool { return len(n.holds) > 0 && !slices.Contains(n.holds, false) }

// nobody is why no copy can be made.
func (p *Placement) nobody() string {
	keepers := false
	for _, id := range p.order {
		n := p.nodes[id]
		if n.counts && !n.gone && n.full {
			return cmp.Or(p.why, fmt.Sprintf("node %s: its disk is full, or its quota used up", id))
		}
		keepers = keepers || n.counts
	}
	if keepers {
		return cmp.Or(p.why, "none of the nodes that keep blocks for others answers")
	}
	return "no node lives that keeps blocks for others"
}

// Tick does what is due: it begins, moves on, hedges, or ends.
func (p *Placement) Tick(now time.Time) []Effect {
	if p.ended {
		return nil
	}
	p.dropDeaf(now)
	copies := p.Copies()
	switch {
	case copies == 0:
		p.ended, p.why = true, p.nobody()
		return nil
	case p.round == 0 && p.from != "":
		return p.send(now, copies)
	case p.round == 0:
		return p.ask(now)
	case p.opening:
		return p.sent(now, copies)
	case p.least(p.surely) >= copies:
		p.ended, p.why = true, ""
		return nil
	}
	if p.least(p.current) >= copies && (p.round == 1 || !p.awaits(now)) {
		return p.ask(now)
	}
	if p.awaits(now) {
		return nil
	}
	out := p.copy(now)
	if len(out) > 0 || p.open() {
		return out
	}
	if p.some {
		return p.askAll(now)
	}
	p.ended = true
	return nil
}

// send asks the first nodes to hold what is sent along.
func (p *Placement) send(now time.Time, copies int) []Effect {
	p.opening, p.some, p.round = true, true, 1
	var out []Effect
	for _, id := range p.order {
		n := p.nodes[id]
		if !n.counts || n.gone || copies == 0 {
			continue
		}
		if !n.doubted {
			copies--
		}
		n.copying, n.until = map[int]bool{}, now.Add(hedgeAfter)
		for i := range p.roots {
			n.copying[i] = true
		}
		n.holds = make([]bool, len(p.roots))
		out = append(out, p.about(Ask{To: id, Question: AskHold, Round: p.round, Last: p.last, Sources: []peer.ID{p.from}}, p.roots))
	}
	return out
}

// sent goes on when all of them hold it; when one is silent or refuses, as if none had
// been asked.
func (p *Placement) sent(now time.Time, copies int) []Effect {
	if p.least(p.said) >= copies {
		p.opening = false
		return p.ask(now)
	}
	for _, id := range p.order {
		if n := p.nodes[id]; n.refused || len(n.copying) > 0 && !n.until.After(now) {
			p.waited = !n.refused
			return p.askAll(now)
		}
	}
	if !p.open() { // one is gone
		return p.askAll(now)
	}
	return nil
}

// askAll begins anew, with the question who holds what.
func (p *Placement) askAll(now time.Time) []Effect {
	p.opening, p.some, p.from, p.round = false, false, "", 0
	return p.ask(now)
}

// dropDeaf gives up nodes that have been silent for too long. One that looks up
// thousands of roots gives signs of life meanwhile, and is waited for.
func (p *Placement) dropDeaf(now time.Time) {
	for _, id := range p.order {
		n := p.nodes[id]
		if n.open > 0 && now.Sub(n.asked) >= deafAfter && now.Sub(n.heard) >= deafAfter || len(n.copying) > 0 && now.Sub(n.until) >= deafAfter {
			p.drop(id, "it does not answer")
		}
	}
}

// ask begins a round of questions: all nodes the first time, then those that
// hold something.
func (p *Placement) ask(now time.Time) []Effect {
	if p.round == maxPlacementRounds {
		p.ended, p.why = true, cmp.Or(p.why, "nodes do not say twice in a row that they hold it")
		return nil
	}
	p.round++
	var out []Effect
	for _, id := range p.order {
		n := p.nodes[id]
		n.sure = nil
		if n.gone || p.round > 1 && !slices.Contains(n.holds, true) {
			continue
		}
		if n.open == 0 {
			n.asked = now
		}
		n.open = p.round
		out = append(out, p.about(Ask{To: id, Question: AskHeld, Round: p.round, Last: p.last}, p.roots))
	}
	return out
}

// awaits reports whether an answer to a question may come any moment.
func (p *Placement) awaits(now time.Time) bool {
	patience := hedgeAfter
	if p.waited && p.round == 1 {
		patience = briefly
	}
	for _, id := range p.order {
		if n := p.nodes[id]; n.open > 0 && !n.doubted && now.Sub(n.asked) < patience {
			return true
		}
	}
	return false
}

// silent reports whether a node owes an answer, or is gone.
func (p *Placement) silent(now time.Time, id peer.ID) bool {
	n := p.nodes[id]
	return n.gone || n.doubted || n.open > 0 && now.Sub(n.asked) >= hedgeAfter || len(n.copying) > 0 && !n.until.After(now)
}

// open reports whether anything is still to be answered.
func (p *Placement) open() bool {
	return slices.ContainsFunc(p.order, func(id peer.ID) bool { return p.nodes[id].open > 0 || len(p.nodes[id].copying) > 0 })
}

// said reports whether a node has said in this round that it holds root i,
// surely whether it had said so before, in the same life.
func (p *Placement) said(n *place, i int) bool   { return n.seen == p.round && n.holds[i] }
func (p *Placement) surely(n *place, i int) bool { return n.sure != nil && n.sure[i] }

// current is said of a node that owes no answer. If late answers began a new round, those that
// are under way would be late in turn, and slow nodes never verified.
func (p *Placement) current(n *place, i int) bool { return n.open == 0 && p.said(n, i) }

// count counts, for each root, the nodes that hold it.
func (p *Placement) count(holds func(*place, int) bool) []int {
	counts := make([]int, len(p.roots))
	for _, id := range p.order {
		n := p.nodes[id]
		if !n.counts || n.gone {
			continue
		}
		for i := range counts {
			if holds(n, i) {
				counts[i]++
			}
		}
	}
	return counts
}

// least is the number of copies of the root that has fewest.
func (p *Placement) least(holds func(*place, int) bool) int {
	least := len(p.order)
	for _, copies := range p.count(holds) {
		least = min(least, copies)
	}
	return least
}

// copy asks nodes, in rendezvous order, to hold what lacks copies. One that was
// asked before and is silent is not counted on.
func (p *Placement) copy(now time.Time) []Effect {
	// The copies that there are, and those on their way.
	coming := p.count(func(n *place, i int) bool { return p.said(n, i) || n.copying[i] && n.until.After(now) })
	var out []Effect
	copies := p.Copies()
	for _, id := range p.order {
		n := p.nodes[id]
		if !n.counts || n.gone || n.refused || n.full || n.seen == 0 || n.open > 0 || len(n.copying) > 0 {
			continue
		}
		ask := Ask{To: id, Question: AskHold, Round: p.round, Last: p.last}
		var roots []protocol.CID
		copying := map[int]bool{}
		for i, c := range p.roots {
			if coming[i] < copies && !p.said(n, i) && p.named(&ask, i) {
				coming[i]++
				copying[i] = true
				roots = append(roots, c)
			}
		}
		if len(copying) > 0 {
			n.copying, n.until = copying, now.Add(hedgeAfter)
			out = append(out, p.about(ask, roots))
		}
	}
	return out
}

// about is a question about some of the roots.
func (p *Placement) about(a Ask, roots []protocol.CID) Ask {
	if p.alone {
		a.Blocks = roots
	} else {
		a.Roots = roots
	}
	return a
}

// named sees to it that the request names a node that holds root i; it reports
// whether there is one, and room for it.
func (p *Placement) named(ask *Ask, i int) bool {
	if p.scattered {
		ask.Sources = first(protocol.MaxSources, slices.DeleteFunc(slices.Clone(p.order), func(id peer.ID) bool { return p.nodes[id].gone }))
		return true
	}
	for from := range p.order {
		id := p.order[(from+p.sources)%len(p.order)]
		if n := p.nodes[id]; n.gone || !p.said(n, i) || slices.Contains(ask.Sources, id) {
			continue
		}
		if len(ask.Sources) < maxSourcesNamed {
			ask.Sources = append(ask.Sources, id)
			p.sources++
		}
		break
	}
	return slices.ContainsFunc(ask.Sources, func(id peer.ID) bool { return p.said(p.nodes[id], i) })
}

// Alive notes that a node which was asked lives and is at work.
func (p *Placement) Alive(now time.Time, id peer.ID) {
	n := p.nodes[id]
	if n == nil {
		return
	}
	if now.After(n.heard) { // a presumed sign lies in the past
		n.heard = now
	}
	if len(n.copying) > 0 {
		n.until = now.Add(signEvery)
	}
}

// Answered takes the reply to an Ask.
func (p *Placement) Answered(now time.Time, r Reply) []Effect {
	n := p.nodes[r.Ask.To]
	if n == nil || p.ended {
		return nil
	}
	n.doubted = false
	switch {
	case r.Gone != "":
		p.drop(r.Ask.To, r.Gone)
	case r.Ask.Question == AskHeld:
		n.heard = now
		n.counts, n.full = n.counts && !r.Draining, r.Full
		p.inventory(n, r)
	case r.Ask.Question == AskHold:
		p.copied(n, r)
	}
	return p.Tick(now)
}

// inventory notes what a node says it holds. An answer to an earlier round is
// as good for what may be counted on, but verifies nothing.
func (p *Placement) inventory(n *place, r Reply) {
	if r.Ask.Round == n.open {
		n.open = 0
	}
	if r.Refused != "" || len(r.Held) != len(p.roots) {
		n.refused, p.why = true, fmt.Sprintf("node %s: %s", r.Ask.To, r.why())
		return
	}
	if r.Ask.Round == p.round && p.round > 1 && n.boot == r.Boot {
		n.sure = make([]bool, len(p.roots))
		for i := range n.sure {
			n.sure[i] = n.holds[i] && r.Held[i]
		}
	}
	n.gone, n.boot, n.holds, n.seen = false, r.Boot, r.Held, p.round
}

// copied notes that a node has fetched what it was asked to, or could not. A
// copy that it says it has made is verified in the next round.
func (p *Placement) copied(n *place, r Reply) {
	n.copying = nil
	n.counts, n.full = n.counts && !r.Draining, n.full || r.Full
	if !r.ok() {
		n.refused, p.why = true, fmt.Sprintf("node %s: %s", r.Ask.To, r.why())
		return
	}
	if n.boot != r.Boot {
		n.boot, n.holds = r.Boot, make([]bool, len(p.roots))
	}
	copied := slices.Concat(r.Ask.Roots, r.Ask.Blocks)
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
