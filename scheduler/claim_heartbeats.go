package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// heartbeat renews the claims that a node lists, and frees its others. The first running tasks of
// held are running.
func (t *claimTracker) heartbeat(now time.Time, from peer.ID, boot uint64, held []protocol.Key, running int) []Effect {
	restarted := t.boots[from] != 0 && t.boots[from] != boot
	t.boots[from], t.runs[from] = boot, running
	holds := make(map[protocol.Key]bool, len(held))
	for i, k := range held {
		if !t.plan.tasks.contains(k) || t.served(k, from) || t.primary.outdated(now, k, from) {
			continue
		}
		holds[k] = true
		t.claimedBy(now, from, boot, k, i < running)
	}
	return t.free(now, from, func(k protocol.Key, c claim) bool {
		hasStopped := c.running && !c.stopped.IsZero()
		mayBeForThisBoot := !c.running && now.Sub(c.awarded) <= awardGrace/2 // the heartbeat may have crossed the award
		wasLost := restarted && !mayBeForThisBoot
		isOverdue := wasLost || hasStopped || now.Sub(c.awarded) > t.plan.traits.Timeouts.Award
		return !holds[k] && isOverdue && !t.awaitsAdoption(c)
	}, "its node no longer holds it")
}

// served reports whether a node has already delivered task k. It keeps claiming the task until all
// coordinators have acknowledged the receipt, but has room for other tasks in the meantime.
func (t *claimTracker) served(k protocol.Key, by peer.ID) bool {
	if slices.Contains(t.plan.votes.voters[k], by) {
		return true
	}
	needsNoSecondRun := t.plan.available(k) || t.plan.votes.distrusted[by]
	return needsNoSecondRun && t.plan.votes.voted(k, by)
}

// claimedBy records that a node holds task k, as the primary run or, if another node has that, as
// the backup.
func (t *claimTracker) claimedBy(now time.Time, from peer.ID, boot uint64, k protocol.Key, running bool) {
	claims := t.primary
	if c, known := t.primary.of[k]; known && c.by != from && c.until.After(now) {
		if slices.Contains(c.from, from) {
			return // a victim claims a stolen task a little longer, or the run was abandoned
		}
		claims = t.backup
		if c, known := t.backup.of[k]; known && c.by != from && c.until.After(now) {
			return // a third run is not tracked
		}
	}
	c := claims.of[k]
	if c.by != from {
		c = claim{by: from}
	}
	c.until = now.Add(t.plan.traits.Timeouts.Claim)
	c.unstarted = false
	c.boot = boot
	if running {
		t.ran = now
	}
	if running && !c.running {
		c.running, c.began = true, now
		t.noteStart(now, k, from)
	}
	claims.set(k, c)
	if t.backup.of[k].by == t.primary.of[k].by {
		t.backup.drop(k)
	}
}

// noteUnstarted shortens the claims that a heartbeat has just renewed, on scripts that still wait on their node.
func (t *claimTracker) noteUnstarted(now time.Time, from peer.ID, tasks []protocol.Key) {
	if t.plan.traits.Timeouts.Claim <= protocol.UnstartedTTL {
		return
	}
	for _, k := range tasks {
		if index := t.indexOf(k, from); index != nil {
			c := index.of[k]
			c.unstarted = true
			c.until = now.Add(protocol.UnstartedTTL)
			index.set(k, c)
		}
	}
}

// noteEarlierStarts records when the runs began that this coordinator has not awarded, for example before its node
// restarted. The time is from the worker's clock, so it is only shown, and decides nothing.
func (t *claimTracker) noteEarlierStarts(from peer.ID, held *protocol.Claim) {
	for i, generation := range lists.First(held.Running, held.Generations) {
		k := held.Tasks[i]
		index := t.indexOf(k, from)
		if index == nil || generation == 0 {
			continue
		}
		if c := index.of[k]; c.awarded.IsZero() && c.since.IsZero() {
			c.since = time.UnixMilli(generation)
			index.set(k, c)
		}
	}
}

// noteParents records the runs that have subtasks.
func (t *claimTracker) noteParents(from peer.ID, tasks []protocol.Key) {
	for _, k := range tasks {
		if index := t.indexOf(k, from); index != nil {
			c := index.of[k]
			c.isParent = true
			index.set(k, c)
		}
	}
}

// noteStart records that a node runs task k, unless the task's receipt has overtaken the heartbeat.
func (t *claimTracker) noteStart(now time.Time, k protocol.Key, by peer.ID) {
	if !t.plan.available(k) {
		t.history.note(now, protocol.Event{Kind: protocol.EventStarted, Tasks: []protocol.Key{k}, Peer: by})
	}
}

// stolen transfers claims from a victim to its thief. It reports whether a task has thereby left its data.
func (t *claimTracker) stolen(now time.Time, thief peer.ID, m *protocol.Stolen) (moved bool) {
	for _, k := range m.Tasks {
		if !t.plan.tasks.contains(k) || t.plan.isDone(k) {
			continue
		}
		was, held := t.primary.of[k]
		if held && was.by != m.From {
			continue
		}
		c := claim{
			by:       thief,
			from:     append(lists.First(maxHolders, was.from), m.From),
			until:    now.Add(t.plan.traits.Timeouts.Claim),
			awarded:  now,
			transfer: was.transfer,
			moved:    was.transfer > 0,
		}
		t.primary.set(k, c)
		if c.moved {
			moved = true
		}
		t.history.note(now, protocol.Event{Kind: protocol.EventStolen, Tasks: []protocol.Key{k}, Peer: thief, Peers: []peer.ID{m.From}})
	}
	return moved
}

// expire drops the expired claims.
func (t *claimTracker) expire(now time.Time) []Effect {
	t.renewAwaited(now)
	if !t.primary.anyExpired(now) && !t.backup.anyExpired(now) {
		t.promote()
		return nil
	}
	t.doubted = t.plan.traits.Scripts
	return t.free(now, anyNode, func(_ protocol.Key, c claim) bool { return !c.until.After(now) }, "its node stopped sending heartbeats")
}

// nodesChanged frees the claims of nodes that are offline or have restarted.
func (t *claimTracker) nodesChanged(now time.Time, nodes []Node, change viewChange) []Effect {
	boots := map[peer.ID]uint64{} // of the nodes that may have restarted
	for i := range nodes {
		n := &nodes[i]
		returned := t.silent[n.ID] && change.alive[n.ID]
		if returned || change.restarted[n.ID] {
			boots[n.ID] = n.Boot
		}
	}
	t.silent = t.silentHolders(nodes, change.alive)
	offline := func(_ protocol.Key, c claim) bool {
		return !change.alive[c.by] && !t.silent[c.by] && !t.awaitsAdoption(c)
	}
	restarted := func(_ protocol.Key, c claim) bool {
		boot, mayHave := boots[c.by]
		isOld := c.boot != boot && now.Sub(c.awarded) > awardGrace/2
		return mayHave && isOld && !t.awaitsAdoption(c)
	}
	out := t.free(now, anyNode, offline, "its node is offline")
	return append(out, t.free(now, anyNode, restarted, "its node restarted")...)
}

// forgetHeartbeats drops what the nodes' last heartbeats said about the nodes themselves.
func (t *claimTracker) forgetHeartbeats() {
	clear(t.boots)
	clear(t.runs)
}

// silentHolders returns the offline nodes that keep their claims on scripts until the claims expire.
// The failure detector gives up on a silent node within seconds, and so short a stall or outage must
// not restart a script.
func (t *claimTracker) silentHolders(nodes []Node, alive map[peer.ID]bool) map[peer.ID]bool {
	if !t.plan.traits.Scripts {
		return nil
	}
	silent := map[peer.ID]bool{}
	for i := range nodes {
		n := &nodes[i]
		holdsClaims := len(t.primary.by[n.ID]) > 0
		if !alive[n.ID] && n.Silent && holdsClaims {
			silent[n.ID] = true
		}
	}
	return silent
}
