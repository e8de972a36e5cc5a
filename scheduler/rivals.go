package scheduler

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// maxSilentRuns bounds the silent runs in a job's state.
const maxSilentRuns = 16

// rivals watches the runs of a job that merges, where each side of a partition may have started its own. It lets
// a live run outlive another's failure, and stops all but one of several live runs (rule R26). It does the latter for
// a durable call too.
//
// Invariants:
//   - It acts only on runs that it has heard of within protocol.ClaimTTL, so it never stops a run in favor of
//     one whose node has died meanwhile.
//   - The winner has sent heartbeats for protocol.RankWait beside the loser. A connection may hold heartbeats
//     back, and deliver them all at once after their run has ended.
//   - The order of runs depends only on their heartbeats, so two active coordinators stop the same one.
type rivals struct {
	plan    *Plan
	history *history
	claims  *claimTracker

	suspects map[protocol.Key]bool // tasks that were seen with both a failure and a claim
	voided   time.Time             // when the active coordinator last examined them

	leads  map[taskRun]lead // of the runs that have recently been the better of two
	pruned time.Time        // when the old ones were last dropped
}

// taskRun names a node's run of a task.
type taskRun struct {
	task protocol.Key
	by   peer.ID
}

// lead is the time during which a run has been seen beside a worse one.
type lead struct{ first, last time.Time }

// PingedRuns compares the running tasks in a heartbeat with the other runs of those tasks. It must follow Pinged.
func (s *Steward) PingedRuns(now time.Time, from peer.ID, c *protocol.Claim) (out []Effect) {
	s.claims.noteUnstarted(now, from, c.Unstarted)
	s.claims.noteParents(from, c.Parents)
	s.claims.noteEarlierStarts(from, c)
	if s.tracksSupply(from) {
		s.supply.pinged(now, from, c)
	}
	if !s.plan.reducesRuns() {
		return nil
	}
	for i, k := range c.Tasks[:c.Running] {
		if !s.plan.tasks.contains(k) || s.plan.votes.voted(k, from) && s.plan.available(k) {
			continue
		}
		run := s.rivals.heard(now, from, k, c.Generations, i)
		if run.stopping || !s.role.acting {
			continue
		}
		if s.plan.tasks.get(k).failed > 0 {
			s.rivals.suspects[k] = true
		}
		out = append(out, s.rivals.reduce(now, k, run, s.absence.freshFrom())...)
	}
	return out
}

// awaitWinners collects claims again if a node's runs have lost against some that this coordinator does not know.
// The other side's coordinator may have heard both first, and this one would otherwise start a third run.
func (s *Steward) awaitWinners(now time.Time, loser peer.ID, tasks []protocol.Key) {
	lacksWinner := func(k protocol.Key) bool {
		_, hasBackup := s.claims.backup.of[k]
		return s.claims.primary.of[k].by == loser && !hasBackup && !s.plan.available(k)
	}
	if s.role.inCharge(now) && slices.ContainsFunc(tasks, lacksWinner) {
		s.role.collectClaims(now.Add(protocol.ClaimTTL))
	}
}

// heard records the generation of the run of task k that is number i in a heartbeat, and returns its claim.
// That is made up for a third run, which has none.
func (r *rivals) heard(now time.Time, from peer.ID, k protocol.Key, generations []int64, i int) claim {
	c := claim{by: from, running: true, began: now, until: now.Add(r.plan.traits.Timeouts.Claim)}
	index := r.claims.indexOf(k, from)
	if index != nil {
		c = index.of[k]
	}

	c.generation = c.began.UnixMilli() // for a worker that sends none
	if i < len(generations) {
		c.generation = generations[i]
	}
	c.stopping = c.generation == 0

	if index != nil {
		index.set(k, c)
	}
	return c
}

// reduce stops the worse of a run of task k that has just been heard and the task's other live run. It also stops
// the run if the task has succeeded, in case an earlier message was lost. A heartbeat that arrived before
// freshFrom may be that of a run which has ended long ago, so it stops no other.
func (r *rivals) reduce(now time.Time, k protocol.Key, run claim, freshFrom time.Time) []Effect {
	if r.plan.succeeded(k) {
		return []Effect{r.claims.supersede(run.by, k)}
	}
	if !r.plan.wantsOneRun(k) || r.plan.Manifest.Policy.Once { // only the client of a shell knows which run it uses
		return nil
	}

	for _, index := range []*claimIndex{r.claims.primary, r.claims.backup} {
		other := index.of[k]
		if other.by == run.by || !r.isLive(now, other) || r.claims.heardAt(other).Before(freshFrom) {
			continue
		}
		winner, loser := run, other
		if byGeneration(other, run) < 0 {
			winner, loser = other, run
		}
		if !r.confirmLead(now, k, winner) {
			continue
		}
		r.claims.prefer(k, winner, loser)
		r.history.note(now, protocol.Event{
			Kind: protocol.EventSuperseded, Tasks: []protocol.Key{k}, Peer: loser.by, Peers: []peer.ID{winner.by},
		})
		return []Effect{r.claims.supersede(loser.by, k)}
	}
	return nil
}

// confirmLead notes that a run is the better of two, and reports whether later heartbeats have shown that it goes on.
func (r *rivals) confirmLead(now time.Time, k protocol.Key, winner claim) bool {
	isOver := func(_ taskRun, l lead) bool { return now.Sub(l.last) >= protocol.ClaimTTL }
	if r.leads == nil {
		r.leads = map[taskRun]lead{}
	}
	if now.Sub(r.pruned) >= protocol.ClaimTTL {
		maps.DeleteFunc(r.leads, isOver)
		r.pruned = now
	}

	run := taskRun{k, winner.by}
	l := r.leads[run]
	if isOver(run, l) {
		l.first = now
	}
	l.last = now
	r.leads[run] = l
	return r.claims.heardAt(winner).Sub(l.first) >= protocol.RankWait
}

// byGeneration orders two live runs of a task, with the one that should go on first.
func byGeneration(a, b claim) int {
	return cmp.Or(cmp.Compare(a.generation, b.generation), cmp.Compare(a.by, b.by))
}

// isLive reports whether a claim belongs to a run that was going at a recent heartbeat.
func (r *rivals) isLive(now time.Time, c claim) bool {
	return c.running && !c.stopping && now.Sub(r.claims.heardAt(c)) < protocol.ClaimTTL
}

// liveRun returns a node that runs task k. The claim of a node whose receipt is in effect may be that of the run
// which has produced it.
func (r *rivals) liveRun(now time.Time, k protocol.Key) (by peer.ID, live bool) {
	for _, c := range []claim{r.claims.primary.of[k], r.claims.backup.of[k]} {
		reported := func(e entry) bool { return e.open.Worker == c.by && !r.plan.merger.isVoided(e) }
		if r.isLive(now, c) && !slices.ContainsFunc(r.plan.Ledger.tasks.get(k).receipts, reported) {
			return c.by, true
		}
	}
	return "", false
}

// outlastJob reports whether a run is still going although the job has its root. That can only be a run of a
// schedule that has overlapped its last one.
func (r *rivals) outlastJob() bool {
	if !r.plan.runs.repeats() {
		return false
	}
	goesOn := func(k protocol.Key, c claim) bool { return c.running && !r.plan.isDone(k) }
	return len(r.claims.primary.matching(anyNode, goesOn)) > 0
}

// received notes a receipt that may have to be voided.
func (r *rivals) received(receipt *protocol.Receipt) {
	k := receipt.Task
	if r.plan.Ledger.merges && r.plan.tasks.get(k).failed > 0 && r.claims.isClaimed(k) {
		r.suspects[k] = true
	}
}

func (r *rivals) takeSuspects() []protocol.Key {
	if len(r.suspects) == 0 {
		return nil
	}
	tasks := sortedKeys(r.suspects)
	clear(r.suspects)
	return tasks
}

// outlive adds to an objection the failures of those tasks that still have a live run.
func (r *rivals) outlive(now time.Time, tasks []protocol.Key, o *objection) {
	for _, k := range tasks {
		if by, live := r.liveRun(now, k); live {
			r.void(k, by, "", o)
		}
	}
}

// void adds the failures of task k to an objection, because a node still runs the task. It leaves out those of
// the node except.
func (r *rivals) void(k protocol.Key, runner, except peer.ID, o *objection) {
	if !r.plan.keepsLiveRuns(k) || r.plan.withdrawn(k) {
		return
	}
	for _, e := range r.plan.Ledger.tasks.get(k).receipts {
		if e.failed() && !r.plan.merger.isVoided(e) && e.open.Worker != except {
			o.why = describeLiveRun(k, runner)
			o.voids = lists.AppendNew(o.voids, e.voided())
		}
	}
}

// LiveRuns lists the runs of the job's programs that have not ended, as far as this coordinator knows, by task.
func (s *Steward) LiveRuns(now time.Time) (out []protocol.LiveRun) {
	if s.plan.Ended() != nil {
		return nil
	}
	for _, index := range []*claimIndex{s.claims.primary, s.claims.backup} {
		for k, c := range index.of {
			runsProgram := len(s.plan.Manifest.Stages[k.Stage].Steps) > 0
			goesOn := c.running && !c.stopping && c.until.After(now)
			if goesOn && runsProgram && !s.claims.served(k, c.by) {
				out = append(out, s.describeRun(now, k, c))
			}
		}
	}
	slices.SortFunc(out, func(a, b protocol.LiveRun) int {
		return cmp.Or(a.Task.Compare(b.Task), cmp.Compare(a.Worker, b.Worker))
	})
	return lists.First(protocol.MaxRuns, out)
}

func (s *Steward) describeRun(now time.Time, k protocol.Key, c claim) protocol.LiveRun {
	run := protocol.LiveRun{Task: k, Worker: c.by, Took: c.runTime(now)}
	heard := s.claims.heardAt(c)
	if now.Sub(heard) < protocol.ClaimTTL {
		return run
	}
	run.SilentSince = heard
	if !s.plan.Manifest.Policy.Once && !s.cluster.onHold() {
		run.RepeatAt = c.until
	}
	return run
}

// describeSilence adds the runs of scripts whose nodes are silent to a job's state. If no other run is left,
// that is why the job waits.
func (s *Steward) describeSilence(now time.Time, st *protocol.JobState) {
	if !s.role.acting || !s.plan.traits.Scripts || !s.plan.Ledger.merges {
		return
	}
	live := s.LiveRuns(now)
	silent := slices.DeleteFunc(slices.Clone(live), func(r protocol.LiveRun) bool { return r.SilentSince.IsZero() })
	st.Silent = lists.First(maxSilentRuns, silent)
	if len(silent) == 0 || len(silent) < len(live) {
		return
	}
	if s.cluster.onHold() {
		st.Waiting, st.Cause = s.cluster.hold.text, s.cluster.hold.cause
		return
	}

	first := silent[0]
	st.Cause = protocol.CauseSilent
	st.Waiting = fmt.Sprintf("node %s, which runs it, has been silent since %s", first.Worker, first.SilentSince.UTC().Format(time.RFC3339))
	if !first.RepeatAt.IsZero() {
		st.Waiting += "; unless that node returns, the run is repeated at " + first.RepeatAt.UTC().Format(time.RFC3339)
	}
}
