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

// CommitRound commits a small job in one round (rule R1). Each request carries the manifest, the whole closure and the
// fact that starts the job, and its receiver flushes all of them before it replies. One reply therefore proves a copy.
//
// Unlike a [Commit], a round that fails may leave the job running, on the nodes that it has reached.
//
// Invariants:
//   - It succeeds only when Copies nodes that are still live have replied, one of them stationary if any can be (rule R28).
//   - Only a node that goes offline, drains or has a full disk lowers Copies (rule R17).
type CommitRound struct {
	job       protocol.CID
	want      int
	nodes     []*roundNode // in the order in which they are asked
	portables rendezvous.Portables
	hedge     *Hedge // nil before the first Tick
	ended     bool
	why       string
}

type roundNode struct {
	id      peer.ID
	excused bool      // it is offline, draining or full
	retries int       // after it could not be reached
	retry   time.Time // when to ask it again, or zero
}

// NewCommitRound returns the commit of a job on node self, which it asks like any other storing node.
// Want is the number of copies that the manifest requests.
func NewCommitRound(job protocol.CID, want int, self peer.ID, storing []peer.ID) *CommitRound {
	c := &CommitRound{job: job, want: want}
	for _, id := range lists.AppendNew(lists.Among([]peer.ID{self}, storing), rendezvous.Rank(string(job), storing)...) {
		c.nodes = append(c.nodes, &roundNode{id: id})
	}
	return c
}

// RankLast is like [Placement.RankLast].
func (c *CommitRound) RankLast(portables rendezvous.Portables) {
	c.portables = portables
	c.askLast(func(id peer.ID) bool { return portables[id] })
}

// Doubt makes the round ask last the nodes that have just timed out. Call it before the first Tick.
func (c *CommitRound) Doubt(ids []peer.ID) {
	c.askLast(func(id peer.ID) bool { return slices.Contains(ids, id) })
}

func (c *CommitRound) askLast(isLast func(peer.ID) bool) {
	slices.SortStableFunc(c.nodes, func(a, b *roundNode) int { return lists.TrueFirst(!isLast(a.id), !isLast(b.id)) })
}

// SetNodes sets the live nodes. A node that returns is left to the next round.
func (c *CommitRound) SetNodes(now time.Time, alive []peer.ID) []effect.Effect {
	c.begin()
	for _, n := range c.nodes {
		if !c.ended && !n.excused && !slices.Contains(alive, n.id) {
			c.excuse(n, "it is offline")
		}
	}
	return c.Tick(now)
}

// Alive records a heartbeat from a node that is working on its request.
func (c *CommitRound) Alive(now time.Time, id peer.ID) {
	c.begin()
	c.hedge.Alive(now, id)
}

// Answered handles the reply to an Ask.
func (c *CommitRound) Answered(now time.Time, r effect.Reply) []effect.Effect {
	at := slices.IndexFunc(c.nodes, func(n *roundNode) bool { return n.id == r.Ask.To })
	if c.ended || at < 0 {
		return nil
	}

	switch n := c.nodes[at]; {
	case r.Draining:
		c.excuse(n, "it is draining")
	case r.OK():
		c.hedge.Answered(n.id, "")
	case r.Full:
		c.excuse(n, r.Why())
	default:
		c.hedge.Answered(n.id, fmt.Sprintf("node %s: %s", n.id, r.Why()))
		if r.Gone != "" && !n.excused && n.retries < maxPlacementRetries {
			n.retry = now.Add(retryBackoff.Delay(n.retries))
			n.retries++
		}
	}
	return c.Tick(now)
}

// excuse stops counting a node, and any copy that it has confirmed.
func (c *CommitRound) excuse(n *roundNode, why string) {
	n.excused = true
	n.retry = time.Time{}
	c.hedge.forget(n.id, fmt.Sprintf("node %s: %s", n.id, why))
}

func (c *CommitRound) begin() {
	if c.hedge == nil {
		c.hedge = NewHedge(c.Copies(), c.counted(), len(c.nodes)*(maxPlacementRetries+1))
	}
}

// Tick advances the round and returns the requests that are due.
func (c *CommitRound) Tick(now time.Time) []effect.Effect {
	if c.ended {
		return nil
	}
	c.begin()
	c.hedge.want = c.Copies()
	c.hedge.RequireStationary(c.portablesBesideStationary())
	c.hedge.giveUpOnSilent(now, func(peer.ID) bool { return true })
	for _, n := range c.nodes {
		if !n.retry.IsZero() && !n.retry.After(now) {
			n.retry = time.Time{}
			c.hedge.targets = append(c.hedge.targets, n.id)
		}
	}

	var out []effect.Effect
	for _, id := range c.hedge.Tick(now) {
		out = append(out, effect.Ask{To: id, Question: effect.AskCommit, Roots: []protocol.CID{c.job}, Copies: c.Copies()})
	}
	willRetry := slices.ContainsFunc(c.nodes, func(n *roundNode) bool { return !n.retry.IsZero() })
	if why := c.shortfall(); why == "" || c.hedge.Ended() && !willRetry {
		c.ended, c.why = true, why
	}
	return out
}

// portablesBesideStationary returns the portable nodes, or none if no stationary node could take a copy.
func (c *CommitRound) portablesBesideStationary() rendezvous.Portables {
	if len(c.portables.Stationary(c.counted())) == 0 {
		return nil
	}
	return c.portables
}

// shortfall returns why the replies so far do not commit the job, or "".
func (c *CommitRound) shortfall() string {
	switch stored := len(c.hedge.Did()); {
	case c.Copies() == 0:
		return "no node could store the job: " + c.hedge.Why()
	case stored < c.Copies():
		return fmt.Sprintf("only %d of %d nodes could store the job: %s", stored, c.Copies(), c.hedge.Why())
	case c.hedge.lacksStationary():
		return "no stationary node could store the job: " + c.hedge.Why()
	}
	return ""
}

// counted returns the nodes whose copies would count.
func (c *CommitRound) counted() (ids []peer.ID) {
	for _, n := range c.nodes {
		if !n.excused {
			ids = append(ids, n.id)
		}
	}
	return ids
}

// Ended reports whether the round has succeeded or failed.
func (c *CommitRound) Ended() bool { return c.ended }

// Failed returns the reason that the round failed, or "".
func (c *CommitRound) Failed() string { return c.why }

// Copies returns the number of copies that the round now aims for, and after a success has made.
func (c *CommitRound) Copies() int { return min(c.want, len(c.counted())) }

// Holders returns the nodes that have stored the job.
func (c *CommitRound) Holders() []peer.ID {
	c.begin()
	return c.hedge.Did()
}
