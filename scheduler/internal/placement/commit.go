package placement

import (
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// Commit makes a submitted job independent of its submitter, in three steps. It places the job's
// closure on enough live nodes (see [Placement]), then stores the manifest on as many, and only
// then stores the fact that starts the job. A failure in an earlier step leaves nothing running.
type Commit struct {
	job    protocol.CID
	self   peer.ID // the node that runs the commit; it already has the manifest and the fact
	place  *Placement
	ranked []peer.ID       // the other storing nodes, in the rank order of coordinators
	copies int             // of the closure, once they are verified
	step   effect.Question // the current request; "" while the closure is being placed
	hedge  *Hedge
	keep   []peer.ID // the other nodes that store the manifest
	full   map[peer.ID]bool
	gone   map[peer.ID]bool // offline or draining
	ended  bool
	why    string

	portables rendezvous.Portables // see RankLast
}

// NewCommit returns the commit of a job on node self, which must have the manifest. The roots are
// the job's closure, and want is the number of copies that the manifest requests. The storing nodes are
// those of the alive nodes that store blocks and ledgers for others.
func NewCommit(job protocol.CID, roots []protocol.CID, want int, self peer.ID, alive, storing []peer.ID) *Commit {
	return &Commit{
		job: job, self: self, full: map[peer.ID]bool{}, gone: map[peer.ID]bool{},
		place:  NewPlacement(string(job), roots, want, alive, storing),
		ranked: lists.Without(rendezvous.Rank(string(job), storing), self),
	}
}

// Doubt marks nodes that have just timed out; see [Placement.Doubt].
func (c *Commit) Doubt(ids []peer.ID) { c.place.Doubt(ids) }

// SetNodes sets the live nodes.
func (c *Commit) SetNodes(now time.Time, alive []peer.ID) []effect.Effect {
	for _, id := range lists.Without(c.ranked, alive...) {
		c.gone[id] = true
	}
	if c.hedge != nil {
		for _, id := range lists.Without(c.ranked, alive...) {
			c.hedge.Answered(id, "it is offline")
		}
		return c.Tick(now)
	}
	return append(c.place.SetNodes(now, alive), c.Tick(now)...)
}

// Alive records a heartbeat from a node that is working on a request.
func (c *Commit) Alive(now time.Time, id peer.ID) {
	if c.hedge != nil {
		c.hedge.Alive(now, id)
		return
	}
	c.place.Alive(now, id)
}

// Answered handles the reply to an Ask.
func (c *Commit) Answered(now time.Time, r effect.Reply) []effect.Effect {
	switch {
	case c.ended:
		return nil
	case c.step == "":
		return append(c.place.Answered(now, r), c.Tick(now)...)
	case c.step == r.Ask.Question:
		c.full[r.Ask.To] = r.Full && !r.OK()
		c.gone[r.Ask.To] = c.gone[r.Ask.To] || r.Draining
		c.hedge.Answered(r.Ask.To, r.Why())
	}
	return c.Tick(now)
}

// Tick advances the commit and returns the requests that are due.
func (c *Commit) Tick(now time.Time) []effect.Effect {
	var out []effect.Effect
	if c.step == "" && !c.ended {
		out = c.place.Tick(now)
		if c.place.Ended() {
			c.closurePlaced(now)
		}
	}
	if c.step == effect.AskKeep && c.hedge.Ended() {
		c.manifestStored()
	}
	if c.step == effect.AskCommit && c.hedge.Ended() {
		c.factStored()
	}
	if c.ended || c.hedge == nil {
		return out
	}
	for _, id := range c.hedge.Tick(now) {
		out = append(out, effect.Ask{To: id, Question: c.step, Roots: []protocol.CID{c.job}, Copies: c.copies})
	}
	return out
}

// closurePlaced moves on to the manifest if the closure has enough copies. Nodes that have not
// responded so far are asked last.
func (c *Commit) closurePlaced(now time.Time) {
	p := c.place.Result()
	if !p.Enough() {
		c.fail(fmt.Sprintf("%s %s, which the job needs: %s", p.holdersText(), p.Lacks, p.Why))
		return
	}
	c.copies = p.Want
	prompt := slices.DeleteFunc(slices.Clone(c.ranked), func(id peer.ID) bool { return c.place.silent(now, id) })
	c.ranked = lists.AppendNew(prompt, c.ranked...)
	c.step = effect.AskKeep
	c.hedge = c.newHedge(c.ranked)
}

// manifestStored moves on to the fact if enough nodes store the manifest.
func (c *Commit) manifestStored() {
	c.keep = c.hedge.Did()
	c.discountFull()
	if len(c.keep) < c.copies-1 {
		c.fail(fmt.Sprintf("only %d of %d nodes could store the job's manifest: %s", len(c.keep)+1, c.copies, c.hedge.Why()))
		return
	}
	if c.lacksStationaryCopy() {
		c.fail("no stationary node could store the job's manifest: " + c.hedge.Why())
		return
	}
	c.sendFact()
}

// sendFact starts storing the fact, first on the nodes that have the manifest.
func (c *Commit) sendFact() {
	targets := lists.AppendNew(slices.Clone(c.keep), c.ranked...)
	c.step = effect.AskCommit
	c.hedge = c.newHedge(targets)
}

// discountFull lowers the number of copies if too few nodes remain that have not reported a full
// disk (rule R17).
func (c *Commit) discountFull() {
	able := 1 // this node
	for _, id := range c.ranked {
		if !c.full[id] {
			able++
		}
	}
	c.copies = min(c.copies, able)
}

func (c *Commit) factStored() {
	c.discountFull()
	if did := len(c.hedge.Did()); did < c.copies-1 {
		c.fail(fmt.Sprintf("only %d of %d nodes could record the job's commit: %s", did+1, c.copies, c.hedge.Why()))
		return
	}
	if c.lacksStationaryCopy() {
		c.fail("no stationary node could record the job's commit: " + c.hedge.Why())
		return
	}
	c.ended = true
}

func (c *Commit) fail(why string) { c.ended, c.why = true, why }

// Ended reports whether the commit has succeeded or failed.
func (c *Commit) Ended() bool { return c.ended }

// Failed returns the reason that the commit failed, or "".
func (c *Commit) Failed() string { return c.why }

// Copies returns the number of copies that the job runs with. It is known once the closure has been
// placed.
func (c *Commit) Copies() int { return c.copies }

// Holders returns the nodes that hold all inputs of the first tasks.
func (c *Commit) Holders() []peer.ID { return c.place.Result().All }
