package scheduler

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// claimTracker knows which nodes hold the job's tasks. Claims are soft state: awards and heartbeats
// create them, they expire unless renewed, and they never enter the ledger (rule R6). A wrong claim
// therefore only delays or repeats a task.
//
// Invariants:
//   - A task has at most one primary and one backup claim. Further runs are not tracked.
//   - A backup claim whose primary is gone becomes the primary, at the latest in the next expire.
//   - Only a script's holder keeps its claims while it is offline; see silentHolders and awaitsAdoption.
type claimTracker struct {
	plan     *Plan
	history  *history
	backoffs *nodeBackoffs

	primary  *claimIndex
	backup   *claimIndex
	boots    map[peer.ID]uint64 // the boot ID in each node's last heartbeat
	runs     map[peer.ID]int    // the running tasks in each node's last heartbeat
	silent   map[peer.ID]bool   // offline nodes that keep their claims
	restarts map[peer.ID]Restart
	losers   []peer.ID // the nodes whose claims release has dropped
	// doubted means that a script's claim has expired since a node last joined. This coordinator may have
	// been the one that was cut off.
	doubted bool
	ran     time.Time // when a task was last known to run
}

func newClaimTracker(plan *Plan, history *history, backoffs *nodeBackoffs) *claimTracker {
	return &claimTracker{
		plan: plan, history: history, backoffs: backoffs,
		primary: newClaimIndex(), backup: newClaimIndex(),
		boots: map[peer.ID]uint64{}, runs: map[peer.ID]int{},
	}
}

// empty reports whether no node holds a task.
func (t *claimTracker) empty() bool { return len(t.primary.of) == 0 && len(t.backup.of) == 0 }

// isClaimed reports whether some node holds task k.
func (t *claimTracker) isClaimed(k protocol.Key) bool {
	return t.primary.of[k].by != "" || t.backup.of[k].by != ""
}

// heardAt returns when a claim was last renewed.
func (t *claimTracker) heardAt(c claim) time.Time {
	if c.unstarted {
		return c.until.Add(-protocol.UnstartedTTL)
	}
	return c.until.Add(-t.plan.traits.Timeouts.Claim)
}

// holders returns the node of each claim, in a fixed order.
func (t *claimTracker) holders() []peer.ID {
	var out []peer.ID
	for _, claims := range []*claimIndex{t.primary, t.backup} {
		for _, k := range sortedKeys(claims.of) {
			out = append(out, claims.of[k].by)
		}
	}
	return out
}

// on counts the job's tasks that a node is known to hold.
func (t *claimTracker) on(node peer.ID) int { return len(t.primary.by[node]) + len(t.backup.by[node]) }

// held counts the unfinished claimed tasks that are running and queued. Short tasks start and end
// between two heartbeats, so a node is assumed to run as many tasks as it last reported.
func (t *claimTracker) held() (running, queued int) {
	for id, keys := range t.primary.by {
		open, begun := 0, 0
		for k := range keys {
			if t.plan.isDone(k) {
				continue
			}
			open++
			if t.primary.of[k].running {
				begun++
			}
		}
		begun = max(begun, min(open, t.runs[id]))
		running, queued = running+begun, queued+open-begun
	}
	return running, queued
}

// nothingLeft reports whether no task is claimed and all ready tasks are closed.
func (t *claimTracker) nothingLeft() bool {
	running, queued := t.held()
	return running+queued == 0 && len(t.plan.Ready(1, t.plan.closed)) == 0
}

// wants reports whether task k should still be awarded, either as a first run or as a backup for
// node backupFor. Its inputs may have become contested since the offer, and a worker cannot decode
// an award with an undefined input.
func (t *claimTracker) wants(k protocol.Key, backupFor peer.ID) bool {
	if !t.plan.needed(k) || !t.plan.ready(k) || t.plan.withdrawn(k) {
		return false
	}
	c, held := t.primary.of[k]
	if backupFor == "" {
		return !held
	}
	_, twice := t.backup.of[k]
	return held && c.by == backupFor && !twice
}

// awarded records that task k has just been awarded, as its first run or as a backup.
func (t *claimTracker) awarded(now time.Time, k protocol.Key, c claim, isBackup bool) {
	c.awarded = now
	c.until = now.Add(t.plan.traits.Timeouts.Claim)
	if isBackup {
		t.backup.set(k, c)
	} else {
		t.primary.set(k, c)
	}
}

// finished drops the claims that a receipt's worker has on its task, and returns them.
func (t *claimTracker) finished(now time.Time, r *protocol.Receipt) (ended []claim) {
	for _, claims := range []*claimIndex{t.primary, t.backup} {
		c, held := claims.of[r.Task]
		if !held || c.by != r.Worker {
			continue
		}
		if t.plan.Manifest.Policy.Verifies() {
			claims.noteVictims(now, r.Task)
		}
		claims.drop(r.Task)
		ended = append(ended, c)
	}
	return ended
}

// release tells the nodes that still hold a finished task that they need not run it. A failure
// stops no run that may outlive it.
//
// The claim of a stopped run is dropped, because a recent one would fill its node's slot until the award's grace
// ends. If the run lingers, the next heartbeat claims it again. A script keeps its claim while it shuts down.
func (t *claimTracker) release(now time.Time, r *protocol.Receipt) []Effect {
	if !t.plan.isDone(r.Task) {
		return nil
	}
	var out []Effect
	for _, claims := range []*claimIndex{t.primary, t.backup} {
		c := claims.of[r.Task]
		mayHaveBegun := c.running || t.plan.traits.Scripts // a script is awarded only if it can start at once
		mayOutlive := mayHaveBegun && t.plan.keepsLiveRuns(r.Task) && !t.plan.succeeded(r.Task)
		if c.by == "" || c.by == r.Worker || mayOutlive {
			continue
		}
		t.history.note(now, protocol.Event{Kind: protocol.EventReleased, Tasks: []protocol.Key{r.Task}, Peer: c.by})
		out = append(out, t.supersede(c.by, r.Task))
		if !t.plan.traits.Scripts {
			claims.drop(r.Task)
			t.losers = lists.AppendNew(t.losers, c.by)
		}
	}
	return out
}

// supersede tells a node to stop task k in favor of another run.
func (t *claimTracker) supersede(node peer.ID, k protocol.Key) Effect {
	return Send{To: node, Message: &protocol.Release{Job: t.plan.Job, Tasks: []protocol.Key{k}, Superseded: true}}
}

// prefer makes the winner of two runs of task k its primary run, and the loser its backup.
func (t *claimTracker) prefer(k protocol.Key, winner, loser claim) {
	loser.superseded = true
	t.primary.set(k, winner)
	t.backup.set(k, loser)
}

// failed drops the claim of a failed run. A withdrawn task stays claimed until its node has stopped it.
func (t *claimTracker) failed(by peer.ID, run *protocol.Failure) {
	for _, claims := range []*claimIndex{t.primary, t.backup} {
		if claims.of[run.Task].by == by && !run.IsWithdrawal() {
			claims.drop(run.Task)
		}
	}
	t.promote()
}

// returned frees the tasks that a node has given back, which do not count as lost claims of that node.
func (t *claimTracker) returned(now time.Time, from peer.ID, tasks []protocol.Key) []Effect {
	before := t.backoffs.dropped[from]
	out := t.free(now, from, func(k protocol.Key, _ claim) bool { return slices.Contains(tasks, k) }, whyGivenBack)
	t.backoffs.resetDropped(from, before)
	return out
}

// stop tells the holder of task k to stop it, at most every stopEvery. The claim stays.
func (t *claimTracker) stop(now time.Time, k protocol.Key) []Effect {
	c, held := t.primary.of[k]
	if !held || now.Sub(c.stopped) < stopEvery {
		return nil
	}
	c.stopped = now
	t.primary.set(k, c)
	return []Effect{Send{To: c.by, Message: &protocol.Release{Job: t.plan.Job, Tasks: []protocol.Key{k}}}}
}

// revoke drops the primary claim on task k, and ignores its node's heartbeats about it for a while. It
// returns that node.
func (t *claimTracker) revoke(now time.Time, k protocol.Key) peer.ID {
	holder := t.primary.of[k].by
	t.primary.drop(k)
	t.primary.victims[k] = claim{from: []peer.ID{holder}, until: now.Add(protocol.ClaimTTL)}
	return holder
}

// abandonPrimary makes the backup run of task k its primary run, and stops tracking the former one.
func (t *claimTracker) abandonPrimary(k protocol.Key) {
	former, c := t.primary.of[k], t.backup.of[k]
	c.from = append(lists.First(maxHolders, former.from), former.by)
	t.primary.set(k, c)
	t.backup.drop(k)
}

// free drops a node's matching claims. If such a task has a backup run, that run becomes the
// primary.
func (t *claimTracker) free(now time.Time, of peer.ID, match func(protocol.Key, claim) bool, why string) []Effect {
	var out []Effect
	never := map[peer.ID]bool{} // nodes that lost a task before starting it
	for _, claims := range []*claimIndex{t.backup, t.primary} {
		for _, k := range claims.matching(of, match) {
			c := claims.of[k]
			claims.drop(k)
			if t.plan.withdrawn(k) { // nothing is lost, and its node is not to blame
				continue
			}
			if !c.running && !c.awarded.IsZero() {
				never[c.by] = true
			}
			if t.plan.available(k) || c.superseded {
				continue
			}
			t.history.note(now, protocol.Event{Kind: protocol.EventLost, Tasks: []protocol.Key{k}, Peer: c.by, Text: why})
			out = append(out, Noted{Job: t.plan.Job, What: "claim lost", Task: k, Peer: c.by, Why: why})
		}
	}
	for id := range never {
		t.backoffs.droppedClaim(now, id)
	}
	t.promote()
	return out
}

// promote turns backup runs into primary runs where the primary is gone.
func (t *claimTracker) promote() {
	for _, k := range sortedKeys(t.backup.of) {
		if _, held := t.primary.of[k]; !held {
			t.primary.set(k, t.backup.of[k])
			t.backup.drop(k)
		}
	}
}

// whyGivenBack is the reason recorded for tasks that a worker returned.
const whyGivenBack = "the node returned them: it is being stopped, drained or paused, or its disk is full, or other work took the resources that they need, or a rank lost its seat"
