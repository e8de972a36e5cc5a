package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// A service is a job of identical scripts that never finish. Its coordinator keeps only as many of them
// claimed as it wants replicas. Any free task can replace any replica, so a move is a start followed by a stop.

const (
	// settledAfter is how long a replica must have been ready before another is stopped in its favor. By then,
	// every balancer knows it, and one that fails at once has done so.
	settledAfter = 3 * time.Second
	// replicaSilence is the silence of a node after which its replicas no longer count as ready.
	replicaSilence = 6 * protocol.PingEvery
)

// serviceTimeouts are much shorter than those of other scripts. A replacement for a replica that still runs
// does no harm, and one of the two is stopped when the node is heard again.
var serviceTimeouts = timeouts{claim: 5 * time.Second, award: 3 * time.Second, takeover: 3 * time.Second}

// replicaClaim is what a claim on a service's task adds.
type replicaClaim struct {
	state      protocol.ReplicaState // empty until its worker has reported it
	heard      time.Time
	firstReady time.Time
}

// readyFor reports whether the replica first became ready at least d ago.
func (r replicaClaim) readyFor(now time.Time, d time.Duration) bool {
	return !r.firstReady.IsZero() && now.Sub(r.firstReady) >= d
}

// replica is a claimed task of a service. After a partition, two nodes may run the same task.
type replica struct {
	task    protocol.Key
	node    peer.ID
	index   *claimIndex // the one that has its claim
	ready   bool
	settled bool // it is ready, and first was at least settledAfter ago
}

// census sorts the replicas of a service by their future. Each list is in the order of the tasks.
type census struct {
	staying  []replica
	leaving  []replica // they serve until they are replaced, because their nodes are paused or drained
	draining []replica // they were told to stop, or are stopping
	ready    int       // of those that stay
	settled  int       // likewise
}

// perNode counts the staying replicas of each node.
func (c *census) perNode() map[peer.ID]int {
	counts := map[peer.ID]int{}
	for _, r := range c.staying {
		counts[r.node]++
	}
	return counts
}

// supervisor keeps the wanted number of a service's replicas running. It is nil for other jobs.
//
// Invariants:
//   - It records nothing in the ledger but the job's end. A new coordinator relearns the rest from heartbeats,
//     balancers and successors.
//   - It stops a ready replica only if enough others have settled, or if the replica's node is leaving and no
//     node has room for a replacement.
type supervisor struct {
	plan    *Plan
	role    *role
	history *history
	claims  *claimTracker

	scaler     scaler
	restarts   restartTracker
	placer     placer
	rollout    rollout    // of this service, if it replaces others
	succession succession // of a service that replaces this one

	term time.Time // the role's since at the last tick
}

func newSupervisor(s *Steward) *supervisor {
	spec := s.plan.Manifest.Service
	if spec.IsZero() {
		return nil
	}
	sv := &supervisor{plan: s.plan, role: &s.role, history: s.history, claims: s.claims}
	sv.scaler = newScaler(spec)
	sv.restarts = restartTracker{nodes: map[peer.ID]nodeFailures{}}
	sv.placer = placer{auction: s.auction, restarts: &sv.restarts}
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
	_, needsRoom := sv.placer.fullNodes(now)
	if !needsRoom && sv.census(now).settled < sv.scaler.level {
		return nil
	}
	return []Effect{Send{To: node, Message: &protocol.Release{Job: sv.plan.Job, Tasks: []protocol.Key{{Index: r.Index}}}}}
}

// indexOf returns the index that has a node's claim on task k, or nil.
func (t *claimTracker) indexOf(k protocol.Key, by peer.ID) *claimIndex {
	for _, index := range []*claimIndex{t.primary, t.backup} {
		if c, held := index.of[k]; held && c.by == by {
			return index
		}
	}
	return nil
}

func (sv *supervisor) census(now time.Time) census {
	var out census
	for _, index := range []*claimIndex{sv.claims.primary, sv.claims.backup} {
		for _, k := range sortedKeys(index.of) {
			c := index.of[k]
			state := c.replica.state
			answers := state == protocol.ReplicaReady || state == protocol.ReplicaLeaving
			r := replica{task: k, node: c.by, index: index}
			r.ready = answers && now.Sub(c.replica.heard) < replicaSilence
			r.settled = r.ready && c.replica.readyFor(now, settledAfter)
			switch {
			case state == protocol.ReplicaDraining || !c.stopped.IsZero():
				out.draining = append(out.draining, r)
			case state == protocol.ReplicaLeaving:
				out.leaving = append(out.leaving, r)
			default:
				out.staying = append(out.staying, r)
			}
		}
	}
	out.ready = countFunc(out.staying, func(r replica) bool { return r.ready })
	out.settled = countFunc(out.staying, func(r replica) bool { return r.settled })
	return out
}

func countFunc[T any](list []T, match func(T) bool) int {
	n := 0
	for _, x := range list {
		if match(x) {
			n++
		}
	}
	return n
}

// supervise is schedule for a service.
func (s *Steward) supervise(now time.Time) []Effect {
	out := s.claims.expire(now)
	out = append(out, s.auction.closeOffers(now)...)
	sv := s.service
	c := sv.census(now)
	target := sv.target(now, &c)
	vacancies := target - len(c.staying) - sv.restarts.delayed(now)
	updating := sv.succession.isActive(now) || len(sv.rollout.open(now)) > 0
	steady := len(c.staying) == target && c.settled == target && len(c.leaving) == 0
	out = append(out, sv.placer.place(now, &c, vacancies, steady && !updating)...)
	full, starved := sv.placer.fullNodes(now)
	for _, r := range slices.Concat(c.draining, surplus(&c, target, sv.succession.nodes(now)), replaced(&c, target, starved)) {
		out = append(out, sv.stop(now, r)...)
	}
	sv.rollout.advance(now, progress{
		wanted: sv.scaler.level, running: len(c.staying), settled: c.settled, crashLoop: sv.isCrashLoop(now, &c), full: full,
	})
	why, cause := sv.whyShort(now, &c, target, starved)
	s.waiting = why
	s.waitingCause = cause
	return out
}

// target returns the number of replicas that should run now.
func (sv *supervisor) target(now time.Time, c *census) int {
	if !sv.term.Equal(sv.role.since) { // this node has just taken over
		sv.term = sv.role.since
		sv.scaler.raise(now, len(c.staying)+len(c.leaving))
	}
	if loading := len(c.staying) > 0 && c.ready == 0; loading && sv.restarts.streak == 0 {
		sv.scaler.keepLast(now) // its first request may have given up long before it is ready
	}
	sv.scaler.raise(now, sv.rollout.floor(now))
	sv.scaler.update(now)
	target := sv.succession.limit(now, sv.scaler.level)
	if overtaken := sv.succession.isActive(now) && len(sv.rollout.open(now)) > 0; overtaken {
		return min(target, c.ready) // an update that is itself being updated starts nothing more
	}
	return target
}

// surplus returns the staying replicas that exceed the target. It takes them from the given nodes first, and then
// from those with the most replicas. If that selects a ready one, it waits until enough others have settled.
func surplus(c *census, target int, preferred []peer.ID) (out []replica) {
	if len(c.staying) <= target {
		return nil
	}
	left, counts, settled := slices.Clone(c.staying), c.perNode(), c.settled
	dispensable := func(a, b replica) int {
		return cmp.Or(
			compareBools(slices.Contains(preferred, a.node), slices.Contains(preferred, b.node)),
			cmp.Compare(counts[a.node], counts[b.node]),
			compareBools(!a.ready, !b.ready),
			compareBools(!a.settled, !b.settled),
			a.task.Compare(b.task),
			cmp.Compare(a.node, b.node),
		)
	}
	for len(left) > target {
		r := slices.MaxFunc(left, dispensable)
		if r.settled {
			settled--
		}
		if r.ready && settled < target {
			break
		}
		left = without(left, r)
		counts[r.node]--
		out = append(out, r)
	}
	return out
}

// compareBools orders false before true.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// replaced returns the leaving replicas that need not wait any longer: their replacements have settled, or
// have found no room.
func replaced(c *census, target int, starved bool) []replica {
	awaited := target - c.settled
	if starved {
		awaited = min(awaited, len(c.staying)-c.settled)
	}
	return c.leaving[min(max(0, awaited), len(c.leaving)):]
}

// stop tells a replica's worker to stop it, at most every stopEvery, until the worker confirms that.
func (sv *supervisor) stop(now time.Time, r replica) []Effect {
	c := r.index.of[r.task]
	if c.replica.state == protocol.ReplicaDraining || now.Sub(c.stopped) < stopEvery {
		return nil
	}
	c.stopped = now
	r.index.set(r.task, c)
	return []Effect{Send{To: r.node, Message: &protocol.Release{Job: sv.plan.Job, Tasks: []protocol.Key{r.task}}}}
}

// returned handles the replicas that have failed or were told to stop, and leaves other tasks to the claimTracker.
func (sv *supervisor) returned(now time.Time, from peer.ID, m *protocol.Return) []Effect {
	if sv == nil {
		return nil
	}
	if m.Exit != nil {
		sv.exited(now, from, m.Exit)
	}
	wasStopped := func(k protocol.Key, c claim) bool { return slices.Contains(m.Tasks, k) && !c.stopped.IsZero() }
	return sv.claims.free(now, from, wasStopped, "the service no longer needed the replica")
}

// whyShort returns the reason that replicas are missing, or "" if they are merely starting.
func (sv *supervisor) whyShort(now time.Time, c *census, target int, starved bool) (string, protocol.Cause) {
	switch {
	case c.ready < target && sv.isCrashLoop(now, c):
		return sv.restarts.describe(), protocol.CauseOther
	case starved:
		why, cause := sv.placer.whyNoRoom()
		return fmt.Sprintf("there is no room for %d of its %d replicas; %s", sv.placer.vacancies, target, why), cause
	}
	return "", ""
}

// describe adds what concerns a service to a job's state. It returns that of any other job as it is.
func (sv *supervisor) describe(now time.Time, st protocol.JobState) protocol.JobState {
	if sv == nil {
		return st
	}
	spec := sv.plan.Manifest.Service
	st.Service = &protocol.ServiceState{Min: spec.Min, Max: spec.Max, Restarts: sv.restarts.total}
	if end := sv.plan.Ended(); end != nil {
		if end.Cause == protocol.CauseReplaced {
			st.State = protocol.StateCancelled
			st.Service.Successor = end.Successor
		}
		return st
	}
	c := sv.census(now)
	st.Service.Current = sv.role.inCharge(now)
	st.Service.Wanted = sv.scaler.level
	st.Service.Running = len(c.staying) + len(c.leaving)
	st.Service.Ready = c.ready + countFunc(c.leaving, func(r replica) bool { return r.ready })
	st.Service.CrashLoop = sv.isCrashLoop(now, &c)
	if sv.succession.isActive(now) {
		st.Service.Successor = sv.succession.Successor
	}
	st.Nodes = first(protocol.MaxSources, slices.Compact(slices.Sorted(slices.Values(sv.claims.holders()))))
	if begun := len(sv.plan.After.pending) == 0; begun && (sv.scaler.level == 0 || sv.restarts.total > 0) {
		st.State = protocol.StateRunning // although no replica may exist
	}
	return st
}
