package scheduler

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
)

// cluster is a coordinator's view of the nodes. Only update changes it, except for hold.
//
// Invariants:
//   - live is sorted by ID, and has no offline node.
//   - gone has at most maxGone nodes, and none of them is live.
//   - storing is a subset of live, and byRank is always the ranking of storing with portables at its end.
type cluster struct {
	plan *Plan

	live     []Node
	gone     []Node    // the last known state of departed nodes, most recent first
	storing  []peer.ID // the live nodes that may be coordinators
	byRank   []peer.ID // the first of those in the job's rank order
	fewSince time.Time // since when fewer nodes have been live than the job was committed to

	portables Portables // the live nodes that are portable
	hold      wait      // why the job is held, as of the last tick; see absence

	slowest float64        // the lowest rate of a link, and at most assumedRate
	able    map[int][]Node // by stage, the live nodes that meet its needs; filled on demand
}

// viewChange describes a view of the nodes, compared with the previous one.
type viewChange struct {
	alive     map[peer.ID]bool
	restarted map[peer.ID]bool // live in both views, with different boot IDs
	joined    bool             // some node was not live before
}

// update replaces the view. The nodes may include offline ones.
func (cl *cluster) update(now time.Time, nodes []Node) viewChange {
	known := cl.live
	cl.live = slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Offline })
	slices.SortFunc(cl.live, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	change := viewChange{alive: make(map[peer.ID]bool, len(cl.live)), restarted: map[peer.ID]bool{}}
	var storing []peer.ID
	portables := Portables{}
	cl.able = nil
	cl.slowest = assumedRate
	for _, n := range cl.live {
		change.alive[n.ID] = true
		cl.slowest = min(cl.slowest, rateOf(&n))
		if n.Portable {
			portables[n.ID] = true
		}
		if was := findSorted(known, n.ID); was == nil {
			change.joined = true
		} else if was.Boot != n.Boot {
			change.restarted[n.ID] = true
		}
		if n.Stores() {
			storing = append(storing, n.ID)
		}
	}
	cl.gone = departed(change.alive, nodes, known, cl.gone)
	cl.rank(storing, portables)
	cl.countNodes(now)
	return change
}

// rank chooses the coordinators among the storing nodes. Portable nodes come last.
func (cl *cluster) rank(storing []peer.ID, portables Portables) {
	if slices.Equal(storing, cl.storing) && maps.Equal(portables, cl.portables) {
		return // ranking hashes every member, and the view is set every second
	}
	cl.storing = storing
	cl.portables = portables
	cl.byRank = portables.Stewards(cl.plan.Job, cl.plan.Manifest.Copies, storing)
}

// departed returns up to maxGone distinct nodes from the lists that are not alive.
func departed(alive map[peer.ID]bool, lists ...[]Node) []Node {
	var out []Node
	for _, list := range lists {
		for _, n := range list {
			if !alive[n.ID] && len(out) < maxGone && !slices.ContainsFunc(out, func(o Node) bool { return o.ID == n.ID }) {
				out = append(out, n)
			}
		}
	}
	return out
}

// coordinators returns the job's coordinators in order. The submitter of an early job comes first,
// but while it drains only for as long as no other node may lead.
func (cl *cluster) coordinators() []peer.ID {
	submitter := cl.plan.Manifest.Submitter
	leads := func(n Node) bool { return n.ID == submitter && (n.Stores() || cl.plan.Uncommitted()) }
	if !cl.plan.Manifest.Early || !slices.ContainsFunc(cl.live, leads) {
		return cl.byRank
	}
	if cl.submitterYields() { // it still follows the ledger, for its user
		return lists.AppendNew(slices.Clone(cl.byRank), submitter)
	}
	return append([]peer.ID{submitter}, lists.Without(cl.byRank, submitter)...)
}

// submitterYields reports whether the submitter of an early job has stopped leading it. A script may run for days, so
// a portable node leads it only until the commit.
func (cl *cluster) submitterYields() bool {
	m := cl.plan.Manifest
	isEarlyScript := m.Early && cl.plan.traits.Scripts
	return isEarlyScript && cl.portables[m.Submitter] && !cl.plan.Uncommitted()
}

// isLive reports whether a chosen node is live and has not restarted.
func (cl *cluster) isLive(c protocol.Chosen) bool {
	n, live := member.Find(cl.live, c.ID)
	return live && n.Boot == c.Boot
}

// onHold reports whether the job was held at the last tick.
func (cl *cluster) onHold() bool { return cl.hold.text != "" }

// barsStart reports whether a stage's tasks must not start while the job is held. Those of a plain dataflow are
// harmless to repeat, and an at-most-once task cannot be repeated.
func (cl *cluster) barsStart(stage int) bool {
	m := cl.plan.Manifest
	if !cl.onHold() || len(m.Stages[stage].Steps) == 0 || m.Policy.Once {
		return false
	}
	return m.Traits().Commands || m.Items > 0 || m.Policy.NoBackups
}

// capable returns the live nodes that can run a stage's tasks now, sorted by ID.
func (cl *cluster) capable(stage int) []Node { return slices.Clone(cl.sharedCapable(stage)) }

// sharedCapable is capable for a caller that does not modify the result.
func (cl *cluster) sharedCapable(stage int) []Node {
	if cl.barsStart(stage) {
		return nil
	}
	able, isKnown := cl.able[stage]
	if !isKnown {
		able = cl.findAble(stage)
		if cl.able == nil {
			cl.able = map[int][]Node{}
		}
		cl.able[stage] = able
	}
	if distrusted := cl.plan.votes.distrusted; len(distrusted) > 0 {
		return slices.DeleteFunc(slices.Clone(able), func(n Node) bool { return distrusted[n.ID] })
	}
	return able
}

func (cl *cluster) findAble(stage int) []Node {
	needs, onlyCombines := NeedsOf(cl.plan.Manifest, stage), len(cl.plan.Manifest.Stages[stage].Steps) == 0
	isUnable := func(n Node) bool {
		inWrongRegion := n.Guest && onlyCombines
		if inWrongRegion || n.Paused {
			return true
		}
		return n.Can(needs) != ""
	}
	if !slices.ContainsFunc(cl.live, isUnable) { // thousands of waiting jobs would each keep a copy
		return slices.Clip(cl.live)
	}
	able := slices.DeleteFunc(slices.Clone(cl.live), isUnable)
	if len(able) > 0 || cl.plan.Manifest.Origin.Depth == 0 {
		return able
	}

	// A draining node takes a subtask if one of its own runs may be waiting for it; see Worker.Drain.
	for _, n := range cl.live {
		n.Draining = false
		if !isUnable(n) {
			able = append(able, n)
		}
	}
	return able
}

// findSorted returns the node with the given ID, or nil. The list must be sorted by ID.
func findSorted(nodes []Node, id peer.ID) *Node {
	if at, found := sort.Find(len(nodes), func(i int) int { return cmp.Compare(id, nodes[i].ID) }); found {
		return &nodes[at]
	}
	return nil
}

// selectSorted is findSorted for several IDs. It leaves out the unknown ones.
func selectSorted(nodes []Node, ids []peer.ID) (selected []Node) {
	for _, id := range ids {
		if n := findSorted(nodes, id); n != nil {
			selected = append(selected, *n)
		}
	}
	return selected
}

// whyNoNode explains why no live node can run a stage.
func (cl *cluster) whyNoNode(stage int) string {
	if cl.barsStart(stage) {
		return cl.hold.text
	}
	if why := member.WhyPaused(cl.live, cl.plan.Manifest, stage); why != "" {
		return why
	}
	needs := NeedsOf(cl.plan.Manifest, stage)
	missed := ""
	could := func(n Node) bool {
		return n.Assess(needs).Obstacle.Passes() && !cl.plan.votes.distrusted[n.ID]
	}
	if at := slices.IndexFunc(cl.live, could); at >= 0 {
		missed = fmt.Sprintf("node %s could run it but accepts no work now (the job continues when it does); ", cl.live[at].ID)
	} else if at := slices.IndexFunc(cl.gone, could); at >= 0 {
		missed = fmt.Sprintf("node %s could run it but is offline (the job continues when it returns); ", cl.gone[at].ID)
	}
	return fmt.Sprintf("no live node can run %s: %s%s", member.StageSubject(cl.plan.Manifest, stage), missed, Reasons(cl.live, func(n *Node) string {
		c := n.Assess(needs)
		if cl.plan.votes.distrusted[n.ID] && c.Obstacle.Passes() {
			return distrustedReason
		}
		return c.Reason
	}))
}

// partitionWait is how long a coordinator refrains from failing a job after it sees fewer nodes
// than the job was committed to. It may be partitioned, and a failure that it recorded would end
// the job everywhere once the partition heals.
const partitionWait = 30 * time.Second

// countNodes records since when fewer nodes have been visible than the job has copies.
func (cl *cluster) countNodes(now time.Time) {
	c := cl.plan.Ledger.Fact(protocol.Committed)
	switch few := c != nil && len(cl.storing) < c.Copies; {
	case !few:
		cl.fewSince = time.Time{}
	case cl.fewSince.IsZero():
		cl.fewSince = now
	}
}

// mayBePartitioned reports whether this node may be cut off from the others.
func (cl *cluster) mayBePartitioned(now time.Time) bool {
	return !cl.fewSince.IsZero() && now.Sub(cl.fewSince) < partitionWait
}

// A node may be unable to read a job's manifest: one of level 1, for example, cannot read a call with a delay.
// Submission fails while such a node stores data, but it may join later. For such a job it is then neither a
// coordinator nor a worker, and the job's state says what that costs.
