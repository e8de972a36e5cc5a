package scheduler

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// This file decides which nodes hold room for a task with ranks.

// standsLike reports whether two tickets agree in all that a coordinator must act on at once.
func (t issued) standsLike(other issued) bool {
	return t.Ready == other.Ready && t.CanHold == other.CanHold && t.Leads == other.Leads
}

// wait returns how much longer the node expects the task to wait.
func (t issued) wait(now time.Time) time.Duration { return max(0, t.asOf.Add(t.Start).Sub(now)) }

// blockedReason describes a node whose ticket is blocked.
const blockedReason = "a service, or a long task without a time limit, uses what a rank needs"

// unblocked returns the nodes on which holding room can lead to a start, in any order.
func (ts *tickets) unblocked() []peer.ID {
	return slices.DeleteFunc(slices.Collect(maps.Keys(ts.at)), func(id peer.ID) bool { return ts.at[id].Blocked })
}

// chooseHolders makes n nodes hold room, or none if fewer have a ticket that is not blocked. It replaces the
// holders that are furthest from a start, so that the task is not tied to a busy node.
func (ts *tickets) chooseHolders(now time.Time, n int) {
	usable := ts.unblocked()
	if len(usable) < n {
		ts.holders = nil
		return
	}
	sooner := func(a, b peer.ID) int {
		x, y := ts.at[a], ts.at[b]
		return cmp.Or(lists.TrueFirst(x.CanHold, y.CanHold), lists.TrueFirst(x.Ready, y.Ready), cmp.Compare(x.wait(now), y.wait(now)), cmp.Compare(a, b))
	}
	ts.holders = slices.DeleteFunc(ts.holders, func(id peer.ID) bool { return ts.at[id].Blocked })
	slices.SortFunc(usable, sooner)
	others := lists.Without(usable, ts.holders...)
	missing := n - len(ts.holders)
	ts.holders = append(ts.holders, others[:missing]...)
	slices.SortFunc(ts.holders, sooner)
	mayMove := now.Sub(ts.moved) >= moveBackoff.Delay(ts.moves)
	moved := false
	for i, id := range lists.First(n, others[missing:]) {
		better, worst := ts.at[id], ts.at[ts.holders[n-1-i]]
		if !better.CanHold {
			break
		}
		losesNothing := !worst.CanHold || better.Ready && !worst.Ready
		halvesTheWait := 2*better.wait(now) < worst.wait(now)
		if !losesNothing && !(mayMove && halvesTheWait) {
			break
		}
		if !losesNothing {
			moved = true
		}
		ts.holders[n-1-i] = id
	}
	if moved {
		ts.moves++
		ts.moved = now
	}
}

// leadsSomewhere reports whether the task has its turn on a node that holds room for it.
func (ts *tickets) leadsSomewhere() bool {
	return slices.ContainsFunc(ts.holders, func(id peer.ID) bool { return ts.at[id].Leads })
}

// lastStart returns how long it will take until all holders have room.
func (ts *tickets) lastStart(now time.Time) (wait time.Duration) {
	for _, id := range ts.holders {
		wait = max(wait, ts.at[id].wait(now))
	}
	return min(wait, protocol.MaxEstimate)
}
