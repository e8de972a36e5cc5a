package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// A service is a job of identical scripts that never finish. Its coordinator keeps only as many of them
// claimed as it wants replicas. Any free task can replace any replica, so a move is a start followed by a stop.

const (
	// settledAfter is how long a replica must have been ready before another is stopped in its favor. By then,
	// every balancer knows it, and one that fails at once has done so.
	settledAfter = 3 * time.Second
	// replicaSilence is the silence of a node after which its replicas no longer count as ready.
	replicaSilence = 6 * protocol.PingEvery
	// downAfter is how long a service must have had no replica before it counts as down. It outlasts a move.
	downAfter = time.Minute
)

// supervisor is the controller of a service. It keeps the wanted number of replicas running.
//
// Invariants:
//   - It records nothing in the ledger but the job's end. A new coordinator relearns the rest from heartbeats,
//     balancers and successors.
//   - It stops a ready replica only if enough others have settled, or if the replica's node is leaving and no
//     node has room for a replacement.
type supervisor struct {
	plan    *Plan
	role    *role
	clock   *jobClock
	history *history
	claims  *claimTracker
	auction *auction
	judge   *judge

	scaler     scaler
	restarts   restartTracker
	spreader   *spreader
	port       portUse
	rollout    rollout    // of this service, if it replaces others
	succession succession // of a service that replaces this one

	term       time.Time // the role's since at the last tick
	emptySince time.Time // since when it has wanted replicas, and no version has had one
}

func newSupervisor(s *Steward) *supervisor {
	spec := s.plan.Manifest.Service
	sv := &supervisor{plan: s.plan, role: &s.role, clock: s.clock, history: s.history, claims: s.claims, auction: s.auction, judge: s.judge}
	sv.scaler = newScaler(spec)
	sv.restarts = restartTracker{nodes: map[peer.ID]nodeFailures{}}
	s.auction.restarts = &sv.restarts
	sv.spreader = &spreader{auction: s.auction}
	sv.rollout = newRollout(spec)
	return sv
}

// PingedReplicas records the states of the replicas in a heartbeat. It must follow Pinged.
func (s *Steward) PingedReplicas(now time.Time, from peer.ID, replicas []protocol.Replica) (out []Effect) {
	if s.service == nil {
		return nil
	}
	for _, r := range replicas {
		k := protocol.Key{Index: r.Index}
		index := s.claims.indexOf(k, from)
		if index == nil {
			out = append(out, s.service.stopUntracked(now, from, r)...)
			continue
		}
		c := index.of[k]
		c.replica.state = r.State
		c.replica.heard = now
		if r.State == protocol.ReplicaReady {
			c.replica.firstReady = cmp.Or(c.replica.firstReady, now)
			s.service.restarts.noteReady(now, c.replica)
		}
		index.set(k, c)
	}
	return out
}

// stopUntracked stops a replica that has no claim, once enough others have settled or its room is needed. It
// is the third run of its task, which partitions can cause, and would otherwise never end.
func (sv *supervisor) stopUntracked(now time.Time, node peer.ID, r protocol.Replica) []Effect {
	if r.State == protocol.ReplicaDraining || !sv.role.inCharge(now) {
		return nil
	}
	_, needsRoom := sv.spreader.fullNodes(now)
	if !needsRoom && sv.census(now).settled < sv.scaler.level {
		return nil
	}
	return []Effect{Send{To: node, Message: &protocol.Release{Job: sv.plan.Job, Tasks: []protocol.Key{{Index: r.Index}}}}}
}

func (sv *supervisor) outcome(now time.Time) []Effect {
	if sv.clock.overdue(now) {
		deadline := sv.plan.Manifest.RunUntil.Format(time.RFC3339)
		return sv.plan.concludeFirmly("the service expired at " + deadline + "; start it again with meshnode job retry")
	}
	return sv.judge.failure(now)
}

func (sv *supervisor) review(now time.Time) []Effect { return sv.judge.endWithdrawn(now) }

func (*supervisor) idleUntil(time.Time) time.Time { return time.Time{} }

// run fills the vacancies, and then stops the replicas that are no longer needed. The restartTracker may keep
// a vacancy open for a while.
func (sv *supervisor) run(now time.Time) ([]Effect, wait) {
	out := sv.claims.expire(now)
	out = append(out, sv.auction.closeOffers(now)...)

	c := sv.census(now)
	target := sv.target(now, &c)
	sv.trackEmptiness(now, &c, target)
	sv.learnPortUse(now, &c)
	trial := sv.trialNode(now, &c, target)
	if trial != "" {
		target++
	}
	vacancies := target - len(c.staying) - sv.restarts.delayed(now)
	updating := sv.succession.isActive(now) || len(sv.rollout.open(now)) > 0
	steady := len(c.staying) == target && c.settled == target && len(c.leaving) == 0
	out = append(out, sv.releaseRooms(now, target-countFunc(c.staying, replica.hasStarted), updating)...)
	sv.spreader.restrict(trial, sv.takenPorts(now))
	sv.spreader.want(now, &c, vacancies, steady && !updating)
	offers, _ := sv.spreader.place(now)
	out = append(out, offers...)

	full, starved := sv.spreader.fullNodes(now)
	for _, r := range slices.Concat(c.draining, surplus(&c, target, sv.succession.nodes(now)), replaced(&c, target, starved)) {
		out = append(out, sv.stop(now, r)...)
	}
	sv.rollout.advance(now, progress{
		wanted: sv.scaler.level, running: len(c.staying), settled: c.settled, crashLoop: sv.isCrashLoop(now, &c), full: full,
		fixedPort: sv.port == portFixed, nodes: sv.claims.holders(), ready: c.ready, draining: len(c.draining),
	})
	if trial != "" { // all wanted replicas are ready
		return out, wait{}
	}
	return out, sv.whyShort(now, &c, target, starved)
}

// target returns the number of replicas that should run now.
func (sv *supervisor) target(now time.Time, c *census) int {
	if !sv.term.Equal(sv.role.since) { // this node has just taken over
		sv.term = sv.role.since
		sv.emptySince = time.Time{}
		sv.scaler.raise(now, len(c.staying)+len(c.leaving))
	}
	if loading := len(c.staying) > 0 && c.ready == 0; loading && sv.restarts.streak == 0 {
		sv.scaler.keepLast(now) // its first request may have given up long before it is ready
	}
	sv.scaler.raise(now, sv.rollout.floor(now))
	sv.scaler.update(now)
	target := sv.succession.limit(now, sv.scaler.level)
	overtaken := sv.succession.isActive(now) && len(sv.rollout.open(now)) > 0 // an update that is itself being updated
	if overtaken || sv.rollout.isRolledBack() {
		return min(target, c.ready) // it starts nothing more
	}
	return target
}

// trackEmptiness updates emptySince. During an update, only the newest version does so.
func (sv *supervisor) trackEmptiness(now time.Time, c *census, target int) {
	hasReplicas := len(c.staying)+len(c.leaving) > 0
	predecessorRuns := slices.ContainsFunc(sv.rollout.open(now), func(p *predecessor) bool { return p.state.Running > 0 })
	isServed := hasReplicas || predecessorRuns
	if target == 0 || isServed || sv.succession.isActive(now) {
		sv.emptySince = time.Time{}
	} else {
		sv.emptySince = cmp.Or(sv.emptySince, now)
	}
}

// stop tells a replica's worker to stop it, at most every stopEvery, until the worker confirms that.
func (sv *supervisor) stop(now time.Time, r replica) []Effect {
	c := r.index.of[r.task]
	if c.replica.state == protocol.ReplicaDraining || now.Sub(c.stopped) < stopEvery {
		return nil
	}
	c.stopped = now
	r.index.set(r.task, c)
	release := &protocol.Release{Job: sv.plan.Job, Tasks: []protocol.Key{r.task}}
	if sv.port == portFixed && slices.Contains(sv.succession.nodes(now), r.node) {
		release.Successor = sv.succession.Successor // it has no ticket where it waits for the port
	} else if sv.rollout.isRolledBack() {
		release.Successor = sv.roomRecipient(now, r.node)
	}
	return []Effect{Send{To: r.node, Message: release}}
}

// returned handles the replicas that have failed or were told to stop, and leaves other tasks to the claimTracker.
func (sv *supervisor) returned(now time.Time, from peer.ID, m *protocol.Return) []Effect {
	if m.Exit != nil {
		sv.exited(now, from, m.Exit)
	}
	wasStopped := func(k protocol.Key, c claim) bool { return slices.Contains(m.Tasks, k) && !c.stopped.IsZero() }
	return sv.claims.free(now, from, wasStopped, "the service no longer needed the replica")
}

// whyShort returns the reason that replicas are missing, unless they are merely starting.
func (sv *supervisor) whyShort(now time.Time, c *census, target int, starved bool) wait {
	failing := c.ready < target && sv.isCrashLoop(now, c)
	switch {
	case sv.rollout.isRolledBack():
		return wait{sv.rollout.rollback.describe(), protocol.CauseOther}
	case failing && c.ready > 0 && sv.port == portFixed:
		return wait{fixedPortHint + "; " + sv.restarts.describe(), protocol.CauseOther}
	case failing && sv.suspectsPort(now):
		return wait{sv.restarts.describe() + "; " + takenPortHint, protocol.CauseOther}
	case failing:
		return wait{sv.restarts.describe(), protocol.CauseOther}
	case starved:
		why := sv.spreader.whyNoRoom()
		why.text = fmt.Sprintf("there is no room for %d of its %d replicas; %s", sv.spreader.vacancies, target, why.text)
		return why
	case c.ready < target && sv.suspectsPort(now):
		return wait{"a replica has failed to start; " + takenPortHint, protocol.CauseOther}
	}
	return wait{}
}

func (sv *supervisor) describe(now time.Time, st *protocol.JobState) {
	spec := sv.plan.Manifest.Service
	st.Service = &protocol.ServiceState{Min: spec.Min, Max: spec.Max, Restarts: sv.restarts.total}
	if end := sv.plan.Ended(); end != nil {
		if end.Cause == protocol.CauseReplaced {
			st.State = protocol.StateCancelled
			st.Service.Successor = end.Successor
		}
		return
	}
	c := sv.census(now)
	st.Service.Current = sv.role.inCharge(now)
	st.Service.Wanted = sv.scaler.level
	st.Service.Running = len(c.staying) + len(c.leaving)
	st.Service.Ready = c.ready + countFunc(c.leaving, func(r replica) bool { return r.ready })
	st.Service.FixedPort = sv.port == portFixed
	st.Service.FlexiblePort = sv.port == portFlexible
	st.Service.CrashLoop = sv.isCrashLoop(now, &c)
	if st.Service.CrashLoop {
		st.Service.LoopBegan = sv.restarts.began
	}
	if sv.rollout.isRolledBack() { // it needs the same attention
		st.Service.CrashLoop = true
		st.Service.LoopBegan = sv.rollout.rollback.at
	}
	if st.Service.Current && !st.Service.CrashLoop && now.Sub(sv.emptySince) >= downAfter {
		st.Service.DownSince = sv.emptySince
	}
	if sv.succession.isActive(now) {
		st.Service.Successor = sv.succession.Successor
	}
	st.Nodes = lists.First(protocol.MaxSources, slices.Compact(slices.Sorted(slices.Values(sv.claims.holders()))))
	if begun := len(sv.plan.After.pending) == 0; begun && (sv.scaler.level == 0 || sv.restarts.total > 0) {
		st.State = protocol.StateRunning // although no replica may exist
	}
}
