package scheduler

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

const (
	// stableAfter is the time after its first readiness from which a replica's exit is no sign of a crash loop.
	stableAfter = time.Minute
	// crashLoopAfter is the number of early exits in a row that make a crash loop.
	crashLoopAfter = 3
	// keepRoomExits is the number of early exits in a row after which each replica still keeps its room. The
	// delay of the last is well below worker.KeepRoomFor.
	keepRoomExits = 5
	// A node with suspectAfter early exits gets replicas only if no other has room, until it has had none for
	// suspectFor.
	suspectAfter = 2
	suspectFor   = 10 * time.Minute
	// KeptExits is the number of a service's latest exits whose logs are kept.
	KeptExits = 8
)

// restartBackoff delays the replacement of a replica that exits before stableAfter. The delay doubles
// whenever as many replicas have failed as are wanted.
var restartBackoff = backoff.Policy{First: time.Second, Max: time.Minute}

// restartTracker tracks the replicas that have ended unasked.
//
// Invariant: its size does not depend on the number of exits. It has at most KeptExits of them, one delay for
// each wanted replica, and one entry for each node.
type restartTracker struct {
	total  int
	exits  []protocol.TaskRun // the latest last
	streak int                // early exits since a new replica last became stable
	began  time.Time          // the first of those
	failed time.Time          // the last of those
	delays []time.Time        // until each of these times, one vacancy stays unfilled
	nodes  map[peer.ID]nodeFailures
	rooms  []peer.ID // the nodes that may keep the room of a replica that has exited
}

// nodeFailures counts the recent early exits on a node.
type nodeFailures struct {
	count int
	last  time.Time
}

// exited handles the end of a replica that was not stopped on purpose.
func (sv *supervisor) exited(now time.Time, from peer.ID, exit *protocol.Failure) {
	index := sv.claims.indexOf(exit.Task, from)
	if index == nil {
		return
	}
	c := index.of[exit.Task]
	sv.claims.failed(from, exit)
	sv.history.note(now, protocol.Event{
		Kind: protocol.EventFailed, Tasks: []protocol.Key{exit.Task}, Peer: from, Text: protocol.Cut(exit.Text, protocol.MaxName),
	})
	took := now.Sub(cmp.Or(c.awarded, c.began, now))
	sv.restarts.record(protocol.TaskRun{
		Task: exit.Task, Stage: sv.plan.Manifest.Stages[0].Name, Worker: from, Took: took,
		Failed: exit.Text, Log: exit.Log, Tail: exit.Tail,
	})
	sv.noteKeptRoom(from)
	if c.replica.readyFor(now, stableAfter) {
		return
	}
	if c.replica.firstReady.IsZero() {
		sv.noteFailedStart(now, from, exit)
		sv.rollout.noteFailedStart(now, took)
		if slices.Contains(sv.takenPorts(now), from) { // no further replica goes there
			return
		}
	}
	sv.restarts.blame(now, from)
	if wanted := max(1, sv.scaler.level); sv.census(now).ready < wanted { // otherwise only a move has failed
		sv.restarts.delay(now, wanted)
	}
}

// noteKeptRoom records that a node has room for a replica, whatever it has said before.
func (sv *supervisor) noteKeptRoom(node peer.ID) {
	sv.restarts.rooms = lists.AppendNew(sv.restarts.rooms, node)
	if sv.spreader.isFull(node) {
		sv.auction.tickets.forget(node)
		sv.auction.backoffs.end(node)
	}
}

// releaseRooms frees the rooms that workers keep for restarts, once no replica is missing or the replicas keep
// failing. In an update that happens sooner, because the other version may be waiting for them. A failing
// update passes them to a predecessor that needs them, ahead of queued jobs.
func (sv *supervisor) releaseRooms(now time.Time, missing int, updating bool) (out []Effect) {
	r := &sv.restarts
	tolerated := keepRoomExits * max(1, sv.scaler.level)
	if updating {
		tolerated = crashLoopAfter - 1
	}
	if missing > 0 && r.streak <= tolerated {
		return nil
	}
	failing := missing > 0 || sv.rollout.isRolledBack()
	for _, node := range r.rooms {
		if recipient := sv.roomRecipient(now, node); failing && recipient.Defined() {
			out = append(out, Send{To: node, Message: &protocol.Release{Job: sv.plan.Job, Successor: recipient}})
			continue
		}
		out = append(out, Send{To: node, Message: &protocol.Award{Job: sv.plan.Job, Reservation: worker.KeptRooms}})
	}
	r.rooms = nil
	return out
}

// forgive forgets the early exits, whose cause has been removed.
func (r *restartTracker) forgive() {
	r.streak = 0
	r.delays = nil
	clear(r.nodes)
}

func (r *restartTracker) record(exit protocol.TaskRun) {
	r.total++
	r.exits = lastOf(KeptExits, append(r.exits, exit))
}

// lastOf drops all but the last n elements of a list, in place.
func lastOf[T any](n int, list []T) []T { return slices.Delete(list, 0, max(0, len(list)-n)) }

// blame counts an early exit against its node.
func (r *restartTracker) blame(now time.Time, node peer.ID) {
	maps.DeleteFunc(r.nodes, func(_ peer.ID, f nodeFailures) bool { return now.Sub(f.last) >= suspectFor })
	r.nodes[node] = nodeFailures{r.nodes[node].count + 1, now}
}

func (r *restartTracker) isSuspect(now time.Time, node peer.ID) bool {
	f := r.nodes[node]
	return f.count >= suspectAfter && now.Sub(f.last) < suspectFor
}

// delay extends the streak, and delays one replacement.
func (r *restartTracker) delay(now time.Time, wanted int) {
	wait := restartBackoff.Delay(r.streak / wanted)
	r.delays = lastOf(wanted, append(r.delays, now.Add(wait)))
	if r.streak == 0 {
		r.began = now
	}
	r.streak++
	r.failed = now
}

// delayed returns the number of vacancies that must not be filled yet.
func (r *restartTracker) delayed(now time.Time) int {
	r.delays = slices.DeleteFunc(r.delays, func(until time.Time) bool { return !until.After(now) })
	return len(r.delays)
}

// noteReady ends the streak if a ready replica is stable, and got ready after the last early exit.
func (r *restartTracker) noteReady(now time.Time, c replicaClaim) {
	if c.firstReady.After(r.failed) && c.readyFor(now, stableAfter) {
		r.streak = 0
	}
}

func (sv *supervisor) isCrashLoop(now time.Time, c *census) bool {
	recovered := c.ready >= sv.scaler.level && now.Sub(sv.restarts.failed) >= stableAfter
	return sv.restarts.streak >= crashLoopAfter && !recovered
}

// describe explains a crash loop.
func (r *restartTracker) describe() string {
	last := r.exits[len(r.exits)-1]
	return fmt.Sprintf("its replicas keep failing, and are restarted with growing delays; the last one, on node %s: %s",
		last.Worker, protocol.Cut(last.Failed, protocol.MaxName))
}

// Exits returns the latest runs of a service's replicas that have ended unasked, oldest first. Unlike other
// runs, they are not in the ledger.
func (s *Steward) Exits() []protocol.TaskRun {
	if s.service == nil {
		return nil
	}
	return slices.Clone(s.service.restarts.exits)
}
